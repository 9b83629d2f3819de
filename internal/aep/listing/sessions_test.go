package listing_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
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
	if _, err := r.Queue().Hold(ruleMaxUnsentBytes); err != nil {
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
