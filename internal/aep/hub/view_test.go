package hub_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func fromQuery(session string, seq int) string {
	return "from=" + url.QueryEscape(fmt.Sprintf(`[{"session":%q,"epoch":0,"seq":%d}]`, session, seq))
}

// Covers R620.
func TestReadersSeeOnlyTheirFleet(t *testing.T) {
	for token, want := range map[string]string{"default": "a0 a1", "blue": "a0 a2", "green": "a0 a3", "all": "a0 a1 a0 a2 a0 a3"} {
		r := aeptest.NewViewRig(t)
		live, indexed := r.Watch(token, "", ""), r.Watch(token, "filter="+url.QueryEscape(`{"agent":"a"}`), "")
		r.Feed("default", "a0 a1")
		r.Feed("blue", "a0 a2")
		r.Feed("green", "a0 a3")
		live.WantOutline(token+" live", want)
		indexed.WantOutline(token+" live with a filter", want)
		r.Watch(token, "from=all", "").WantOutline(token+" from=all", want)
		r.Watch(token, fromQuery("a", -1), "").WantOutline(token+" from a position", want)
		r.Watch(token, "", "q:0:0").WantOutline(token+" after an unknown id", "[replay-exhausted q 0:1] "+want)
	}
}

// Covers R622.
func TestGrantNarrowsSubscriptions(t *testing.T) {
	r := aeptest.NewViewRig(t, auth.GrantSpec{Name: "wall", Fleet: "blue", Filter: `{"agent":["a","b"]}`, Capture: "none"})
	const filter = `{"agent":["b","c"]}`
	open := func() []*aeptest.Wire {
		return []*aeptest.Wire{
			r.Watch("wall", "from=all&capture=full&filter="+url.QueryEscape(filter), ""),
			r.SocketWith("wall", aeptest.HelloText, `{"type":"subscribe","id":"q","from":"all","filter":`+filter+`}`),
		}
	}
	live := open()
	for _, name := range []string{"a", "b", "c"} {
		aeptest.IngestInto(t, r.Surface, "blue", relaytest.Event{ID: "event-" + name, Agent: name, Session: name, Data: `{"x":"secret"}`})
	}
	for _, w := range append(live, open()...) {
		if got := w.Text(); strings.Count(got, `"event-`) != 1 || !strings.Contains(got, "event-b") || strings.Contains(got, "secret") {
			t.Errorf("want only event-b, without data: %q", got)
		}
	}
}

// Covers R623.
func TestHiddenSessionsLookUnknown(t *testing.T) {
	r := aeptest.NewViewRig(t,
		auth.GrantSpec{Name: "agent", Fleet: "blue", Filter: `{"agent":"a"}`},
		auth.GrantSpec{Name: "session", Fleet: "blue", Filter: `{"session":"e"}`})
	r.Feed("blue", "e0 e1 e2 a0 a1 a2 a3 a4 b0 b1 b2 b3 b4 c0")
	r.Feed("green", "g0 g1")
	for _, name := range []string{"b", "c", "e", "g", "unknown"} {
		for _, seq := range []int{0, 4} {
			gap := fmt.Sprintf("[replay-exhausted %s 0:%d]", name, seq+1)
			r.Watch("agent", fromQuery(name, seq), "").WantOutline("position", gap)
			r.Watch("agent", "", fmt.Sprintf("%s:0:%d", name, seq)).WantOutline("last id", gap+" [replay-exhausted a 0:2] a2 a3 a4")
		}
	}
	r.Watch("agent", fromQuery("a", 0), "").WantOutline("own gap", "[replay-exhausted a 0:2] a2 a3 a4")
	r.Watch("agent", fromQuery("a", 3), "").WantOutline("no gap", "a4")
	r.Watch("session", fromQuery("e", 0), "").WantOutline("granted by name", "[replay-exhausted e 0:3]")
}

// Covers R623.
func TestEvictionDuringReplayIsReported(t *testing.T) {
	r := aeptest.NewViewRig(t, auth.GrantSpec{Name: "agent", Fleet: "blue", Filter: `{"agent":"probe"}`})
	for seq := range uint64(3) {
		aeptest.IngestInto(t, r.Surface, "blue", relaytest.Padded("a", seq, "notice", 1<<20))
	}
	w := r.SocketWith("agent", aeptest.HelloText)
	w.Stall()
	w.Room(1000)
	w.Say(`{"type":"subscribe","id":"q","from":"all"}`)
	r.Feed("blue", "b0 c0 d0")
	w.Room(simloop.Unlimited)
	r.Run()
	if got := w.Frames(); !strings.Contains(got[len(got)-1], "replay-exhausted") {
		t.Errorf("frames: %.100q", got)
	}
}

// Covers R624.
func TestResumingAllFleets(t *testing.T) {
	t.Parallel()
	r := aeptest.NewViewRig(t)
	r.Feed("blue", "a0 a1 a2 a3")
	r.Feed("green", "a8 a9 g0")
	r.Feed("blue", "b0")
	r.Feed("green", "g1")
	r.Watch("all", fromQuery("g", 0), "").WantOutline("name in one fleet", "g1")
	r.Watch("all", "", "g:0:0").WantOutline("id in one fleet", "b0 g1")
	const both = "[replay-exhausted a 0:1] a1 a2 a3 a8 a9"
	r.Watch("all", fromQuery("a", 9), "").WantOutline("name in two fleets", both)
	r.Watch("all", "", "a:0:9").WantOutline("id in two fleets", both+" g0 b0 g1")
	entries, _ := r.Config.Events.Capacity()
	r.Feed("default", strings.Repeat("z0 ", entries+1))
	r.Watch("all", "", "g:0:0").WantOutline("id that left the log", "b0 g1 z0")
}

func TestEqualViewsShareAGroup(t *testing.T) {
	const filter = `{"agent":"a"}`
	r := aeptest.NewViewRig(t, auth.GrantSpec{Name: "x", Fleet: "blue", Filter: filter}, auth.GrantSpec{Name: "y", Fleet: "blue", Filter: filter})
	r.Watch("x", "", "")
	for _, token := range []string{"y", "blue", "green"} {
		r.Watch(token, "filter="+url.QueryEscape(filter), "")
	}
	if n := r.Worker.Set().Groups(); n != 2 {
		t.Errorf("%d groups, want one for each fleet", n)
	}
}
