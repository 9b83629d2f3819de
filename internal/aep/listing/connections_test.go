package listing_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R1855, R1857.
func TestConnectionsCountAsUnreadResponses(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	r.Socket()
	release, err := r.Queue().Hold(2 * ruleMaxUnsentBytes)
	if err != nil {
		t.Fatalf("a large answer is refused although nothing is unread: %v", err)
	}
	r.Get("/connections", " 503 ", "unread responses")
	endTurn := r.HoldTurn()
	r.Ask("GET /connections?limit=0").WantResponse(`"connections":1,`, `"control":`, `"connections":[],"sse_subscribers":0}`)
	endTurn()
	release()
	r.Get("/connections", `"connections":[{"role":`, `}],"sse_subscribers":0}`)
}

// Covers R1856.
func TestConnectionsComeInPages(t *testing.T) {
	const count = 20
	r, seen := aeptest.NewQueryRig(t), map[string]int{}
	join := func(name string) { r.Upgrade().Say(aeptest.HelloClaiming("a", name)) }
	for i := range count {
		join(fmt.Sprint(i))
	}
	for next, more := "", true; more; {
		var p struct {
			Connections []struct{ Sessions []string }
			More        bool
			Next        string
		}
		if err := json.Unmarshal([]byte(r.Get("/connections?limit=3&page="+next)), &p); err != nil || len(p.Connections) > 3 {
			t.Fatalf("%+v, %v", p, err)
		}
		for _, c := range p.Connections {
			seen[c.Sessions[0]]++
		}
		join("late")
		next, more = p.Next, p.More
	}
	for i := range count {
		if n := seen[fmt.Sprint(i)]; n != 1 {
			t.Errorf("socket %d is on %d pages", i, n)
		}
	}
	for _, query := range []string{"limit=-1", "limit=10001", "limit=x", "limit=1&page=x", "page=1", "limit=1&limit=2"} {
		r.Get("/connections?"+query, " 400 ")
	}
}

// Covers R648.
func TestListsAndCountsStayWithinTheGrant(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	for _, name := range []string{"ann", "bob", "red"} {
		r.JoinAs(name, aeptest.StartOf(name, "of-"+name))
	}
	aeptest.WantInOrder(t, r.AnswerToGet("wall", "/healthz"), `"sessions":2,"subscribers":0,"connections":2`)
	for _, name := range []string{"unknown", "writer", "ann"} {
		aeptest.WantInOrder(t, r.AnswerToGet(name, "/healthz"), `{"ok":true}`)
	}
	for name, want := range map[string]int{"plain": 3, "wall": 2, "ann": 1, "red": 1, "pauser": 0} {
		g, _ := r.Config.Auth.Authenticate(nil, "t-"+name, r.Clock.Now())
		queue, _ := r.Queries.QueueOf(g)
		list := string(r.Queries.Connections(queue, g, listing.ConnectionPage{}))
		w := r.JoinAs(name)
		for _, got := range []string{list, w.Answers(`{"type":"roster"}`)} {
			if strings.Count(got, `"of-`) != want || strings.Count(list, `"fleet"`) != want {
				t.Errorf("%s sees %s; want %d entries", name, got, want)
			}
		}
		w.Reset()
		r.Run()
	}
}

// Covers R52. An adapter reads this to learn whether its questions can be
// answered, and its own token need not have the right to control.
func TestConnectionsSayThatTheRelayRoutesCommands(t *testing.T) {
	adapter := &auth.Grant{Fleet: "blue", May: auth.Observe | auth.Publish}
	body := aeptest.NewRightsRig(t).Surface.NoConnections(adapter)
	aeptest.WantInOrder(t, string(body), `"control":true`)
}
