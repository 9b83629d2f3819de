package aepserver_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/aeptest"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

const (
	ruleMaxUnsentBytes      = 64 << 20 // R60
	ruleMaxListedEventBytes = 16 << 10 // R60
)

// Covers R57.
func TestSessionsAreListedByRecency(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	r.Get("/sessions", `{"boot":"boot","sessions":[],"more":false,"ceiling":"full"}`)
	agent, question := r.Socket(), aeptest.Typed(4, "attention.requested", `,"epoch":2`)
	r.Post(relaytest.Event{Session: "o\"ld"}.JSON())
	agent.Say(question)
	first := `[{"session":"s","agent":"a","state":"waiting","events":1,"position":{"session":"s","epoch":2,"seq":4},` +
		`"last_event":` + question + `,"open_questions":1,"questions":[` + question + `],"connected":`
	r.Get("/sessions", first+`true,"since":"`, `"heard":true},{"session":"o\"ld"`, `"more":false`)
	agent.Reset()
	r.Get("/sessions?limit=1", first+`false,"since":"`, `}],"more":true`)
}

// Covers R60.
func TestSessionQueriesAreBounded(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	for seq := range aeptest.RuleMaxListedQuestions + 1 {
		r.Post(aeptest.Typed(seq, "attention.requested", ""))
	}
	r.Post(aeptest.Notice(20, ruleMaxListedEventBytes))
	r.Get("/sessions", `"open_questions":11,"questions":[`+aeptest.Typed(1, "attention.requested", ""), `"capture":"none"`)
	r.Post(aeptest.Typed(21, "progress.status", `,"pad":"`+strings.Repeat("x", ruleMaxListedEventBytes)+`"`))
	r.Get("/sessions", `"last_event":null`)

	release := r.HoldTurn()
	for range aeptest.RuleMaxQueries {
		r.Ask("GET /sessions").Reset()
	}
	r.Ask("GET /sessions").WantResponse(" 503 ", "256 session queries")
	r.Post(aeptest.Notice(22, 0)) // the loop and ingest do not wait
	release()
	r.AwaitQueries()
	if _, err := r.Lane().Hold(ruleMaxUnsentBytes); err != nil {
		t.Fatal("responses have not released their bytes")
	}
	r.Get("/sessions", " 503 ", "Retry-After: 1", "67108864 bytes")
}

// Covers R61.
func TestSessionQueriesApplyFilterAndCeiling(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	r.Post(aeptest.Typed(0, "attention.requested", `,"capture":"full","data":{"kind":"input","prompt":"PRIVATE"}`))
	for _, target := range []string{"/sessions?", "/sessions/events?session=s"} {
		for _, view := range []string{"capture=none", "capture=metadata", "capture=redacted", "filter=" + url.QueryEscape(`{"agent":"b"}`)} {
			r.Get(target, "PRIVATE")
			if body := r.Get(target+"&"+view, " 200 "); strings.Contains(body, "PRIVATE") {
				t.Errorf("%s&%s: %s", target, view, body)
			}
		}
	}
}

// Covers R672.
func TestSessionQueriesOfOneFleetLeaveRoomForAnother(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	var access auth.Access
	for _, name := range []string{"blue", "green"} {
		if err := access.Add(name+"-token-of-the-test", auth.GrantSpec{Name: name, Fleet: name, May: []string{"observe"}}); err != nil {
			t.Fatal(err)
		}
	}
	r.Config.Auth.Load(nil, &access)
	const request = "GET /sessions?access_token=%s-token-of-the-test"
	for range aeptest.RuleMaxQueries {
		r.Ask(fmt.Sprintf(request, "blue"))
	}
	r.Ask(fmt.Sprintf(request, "blue")).WantResponse(" 503 ")
	green := r.Ask(fmt.Sprintf(request, "green"))
	if got := green.Text(); got != "" {
		t.Fatalf("the query was not queued: %s", got)
	}
	for range aeptest.RuleMaxQueries + 1 {
		(<-r.Hops)()
		r.Run()
	}
	green.WantResponse(" 200 ")
}

// Covers R58.
func TestSessionStateFollowsEvents(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	for seq, c := range []struct {
		typ, members, state string
		open                int
	}{
		{"run.started", `,"run":"a"`, "active", 0},
		{"run.started", `,"run":"b"`, "active", 0},
		{"attention.requested", `,"run":"a"`, "waiting", 1},
		{"attention.requested", `,"run":"b"`, "waiting", 2},
		{"attention.answered", `,"subject":"e3"`, "waiting", 1},
		{"run.cancelled", `,"run":"a"`, "active", 0},
		{"run.finished", `,"run":"b"`, "idle", 0},
		{"attention.requested", "", "waiting", 1},
		{"attention.timeout", `,"subject":"e7"`, "idle", 0},
		{"attention.requested", "", "waiting", 1},
		{"session.ended", "", "ended", 0},
		{"control.accepted", "", "ended", 0},
		{"session.started", `,"epoch":1`, "active", 0},
		{"session.ended", "", "active", 0}, // late, from epoch 0
	} {
		r.Post(aeptest.Typed(seq, c.typ, c.members))
		r.Get("/sessions", fmt.Sprintf(`"state":%q,"events":%d,`, c.state, seq+1), fmt.Sprintf(`"open_questions":%d,`, c.open))
	}
}

// Covers R59.
func TestLastEventsContinueWithoutGap(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	r.Get("/sessions/events?session=s", `"events":[],"position":{"session":"s","epoch":0,"seq":-1},"more":false`)
	var events []string
	for seq := range 301 {
		events = append(events, aeptest.Typed(seq, "progress.status", ""))
	}
	r.Post(events[:300]...)
	const position = `{"session":"s","epoch":0,"seq":299}`
	r.Get("/sessions/events?session=s&last=2", "["+events[298]+","+events[299]+`],"position":`+position+`,"more":true`)
	r.Get("/sessions/events?session=s&last=300", "["+strings.Join(events[:300], ",")+"]", `"more":false`)
	r.Post(events[300])
	got := r.Ask("GET /stream?from=" + url.QueryEscape("["+position+"]")).Text()
	if strings.Count(got, "data: ") != 1 || !strings.Contains(got, events[300]) {
		t.Errorf("the stream continues with %s", got)
	}
}

// Covers R61.
func TestSessionQueriesAreRefused(t *testing.T) {
	for _, target := range []string{"/sessions?", "/sessions/events?session=s"} {
		r := aeptest.NewQueryRig(t)
		for _, bad := range []string{"limit=0&last=0", "limit=x&last=10001", "filter=x", "capture=x", "capture=full&capture=none"} {
			r.Get(target+"&"+bad, " 400 ")
		}
		r.Get("/sessions/events", " 400 ", "session is missing")
		r.Config.Guard, _ = auth.NewGuard(nil, false, true)
		r.Ask("GET "+target, "Origin: https://other.example").WantResponse(" 403 ")
		r.Config.Auth = auth.New("token")
		r.Ask("OPTIONS " + target).WantResponse(" 204 ")
		r.Get(target, " 401 ")
		r.Get(target+"&access_token=token", " 200 ")
	}
}

// A long queue must not outlast the drain time. Covers R60.
func TestWaitingSessionQueriesAreRefusedAtShutdown(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	release := r.HoldTurn()
	w := r.Ask("GET /sessions")
	r.Store.Shut()
	release()
	r.AwaitQueries()
	w.WantResponse(" 503 ", "shutting down")
}
