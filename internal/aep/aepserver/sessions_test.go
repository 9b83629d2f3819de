package aepserver

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// queryRig passes the results of queries through a channel, because only the
// test's goroutine may touch a simulated loop.
type queryRig struct {
	*rig
	hops chan func()
}

func newQueryRig(t *testing.T) queryRig {
	t.Helper()
	r := queryRig{newRig(t, 1<<20), make(chan func(), ruleMaxQueries)}
	r.loop.BindHop(func(f func()) { r.hops <- f })
	return r
}

const ruleMaxQueries = 256 // R60

const (
	ruleMaxUnsentBytes      = 64 << 20 // R60
	ruleMaxListedEventBytes = 16 << 10 // R60
)

// ask sends a request without waiting for the response.
func (r *rig) ask(request string, headers ...string) *wire {
	w := r.dial()
	w.send(request + " HTTP/1.1\r\nHost: localhost\r\n" + strings.Join(append(headers, "\r\n"), "\r\n"))
	return w
}

// lane returns that of the readers of all fleets.
func (r queryRig) lane() *listing.Lane {
	ln, _ := r.Queries.LaneOf(&auth.Grant{AllFleets: true})
	return ln
}

// holdTurn keeps queries from reading until release is called.
func (r queryRig) holdTurn() (release func()) {
	held, released := make(chan struct{}), make(chan struct{})
	go r.Queries.InTurn(r.lane(), func() {
		close(held)
		<-released
	})
	<-held
	return func() { close(released) }
}

func (r queryRig) awaitQueries() {
	for ln := r.lane(); ln.Count() > 0; {
		(<-r.hops)()
		r.run()
	}
}

// get checks that the response contains each of want, and returns its body.
func (r queryRig) get(target string, want ...string) string {
	r.t.Helper()
	w := r.ask("GET " + target)
	r.awaitQueries()
	return w.wantResponse(want...)
}

func (w *wire) wantResponse(want ...string) string {
	w.r.t.Helper()
	got := w.text()
	for _, part := range append(want, "Access-Control-Allow-Origin: *") {
		if !strings.Contains(got, part) {
			w.r.t.Errorf("no %.300s in %.1500s", part, got)
		}
	}
	_, body, _ := strings.Cut(got, "\r\n\r\n")
	if strings.HasPrefix(got, "HTTP/1.1 200") && !json.Valid([]byte(body)) {
		w.r.t.Errorf("not JSON: %.1500s", body)
	}
	return body
}

// typed returns an event of session s with the id e<seq>.
func typed(seq int, typ, members string) string {
	return fmt.Sprintf(`{"aep":"0.1","id":"e%d","type":%q,"time":"t","source":"x","agent":"a","session":"s","seq":%[1]d%[3]s}`,
		seq, typ, members)
}

// Covers R57.
func TestSessionsAreListedByRecency(t *testing.T) {
	r := newQueryRig(t)
	r.get("/sessions", `{"boot":"boot","sessions":[],"more":false,"ceiling":"full"}`)
	agent, question := r.socket(), typed(4, "attention.requested", `,"epoch":2`)
	r.post(relaytest.Event{Session: "o\"ld"}.JSON())
	agent.say(question)
	first := `[{"session":"s","agent":"a","state":"waiting","events":1,"position":{"session":"s","epoch":2,"seq":4},` +
		`"last_event":` + question + `,"open_questions":1,"questions":[` + question + `],"connected":`
	r.get("/sessions", first+`true,"since":"`, `"heard":true},{"session":"o\"ld"`, `"more":false`)
	agent.Reset()
	r.get("/sessions?limit=1", first+`false,"since":"`, `}],"more":true`)
}

// Covers R58.
func TestSessionStateFollowsEvents(t *testing.T) {
	r := newQueryRig(t)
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
		r.post(typed(seq, c.typ, c.members))
		r.get("/sessions", fmt.Sprintf(`"state":%q,"events":%d,`, c.state, seq+1), fmt.Sprintf(`"open_questions":%d,`, c.open))
	}
}

// Covers R59.
func TestLastEventsContinueWithoutGap(t *testing.T) {
	r := newQueryRig(t)
	r.get("/sessions/events?session=s", `"events":[],"position":{"session":"s","epoch":0,"seq":-1},"more":false`)
	var events []string
	for seq := range 301 {
		events = append(events, typed(seq, "progress.status", ""))
	}
	r.post(events[:300]...)
	const position = `{"session":"s","epoch":0,"seq":299}`
	r.get("/sessions/events?session=s&last=2", "["+events[298]+","+events[299]+`],"position":`+position+`,"more":true`)
	r.get("/sessions/events?session=s&last=300", "["+strings.Join(events[:300], ",")+"]", `"more":false`)
	r.post(events[300])
	got := r.ask("GET /stream?from=" + url.QueryEscape("["+position+"]")).text()
	if strings.Count(got, "data: ") != 1 || !strings.Contains(got, events[300]) {
		t.Errorf("the stream continues with %s", got)
	}
}

// Covers R60.
func TestSessionQueriesAreBounded(t *testing.T) {
	r := newQueryRig(t)
	for seq := range ruleMaxListedQuestions + 1 {
		r.post(typed(seq, "attention.requested", ""))
	}
	r.post(notice(20, ruleMaxListedEventBytes))
	r.get("/sessions", `"open_questions":11,"questions":[`+typed(1, "attention.requested", ""), `"capture":"none"`)
	r.post(typed(21, "progress.status", `,"pad":"`+strings.Repeat("x", ruleMaxListedEventBytes)+`"`))
	r.get("/sessions", `"last_event":null`)

	release := r.holdTurn()
	for range ruleMaxQueries {
		r.ask("GET /sessions").Reset()
	}
	r.ask("GET /sessions").wantResponse(" 503 ", "256 session queries")
	r.post(notice(22, 0)) // the loop and ingest do not wait
	release()
	r.awaitQueries()
	if _, err := r.lane().Hold(ruleMaxUnsentBytes); err != nil {
		t.Fatal("responses have not released their bytes")
	}
	r.get("/sessions", " 503 ", "Retry-After: 1", "67108864 bytes")
}

// Covers R61.
func TestSessionQueriesApplyFilterAndCeiling(t *testing.T) {
	r := newQueryRig(t)
	r.post(typed(0, "attention.requested", `,"capture":"full","data":{"kind":"input","prompt":"PRIVATE"}`))
	for _, target := range []string{"/sessions?", "/sessions/events?session=s"} {
		for _, view := range []string{"capture=none", "capture=metadata", "capture=redacted", "filter=" + url.QueryEscape(`{"agent":"b"}`)} {
			r.get(target, "PRIVATE")
			if body := r.get(target+"&"+view, " 200 "); strings.Contains(body, "PRIVATE") {
				t.Errorf("%s&%s: %s", target, view, body)
			}
		}
	}
}

// Covers R61.
func TestSessionQueriesAreRefused(t *testing.T) {
	for _, target := range []string{"/sessions?", "/sessions/events?session=s"} {
		r := newQueryRig(t)
		for _, bad := range []string{"limit=0&last=0", "limit=x&last=10001", "filter=x", "capture=x", "capture=full&capture=none"} {
			r.get(target+"&"+bad, " 400 ")
		}
		r.get("/sessions/events", " 400 ", "session is missing")
		r.Config.Guard, _ = auth.NewGuard(nil, false, true)
		r.ask("GET "+target, "Origin: https://other.example").wantResponse(" 403 ")
		r.Config.Auth = auth.New("token")
		r.ask("OPTIONS " + target).wantResponse(" 204 ")
		r.get(target, " 401 ")
		r.get(target+"&access_token=token", " 200 ")
	}
}

// A long queue must not outlast the drain time. Covers R60.
func TestWaitingSessionQueriesAreRefusedAtShutdown(t *testing.T) {
	r := newQueryRig(t)
	release := r.holdTurn()
	w := r.ask("GET /sessions")
	r.Store.Shut()
	release()
	r.awaitQueries()
	w.wantResponse(" 503 ", "shutting down")
}

// Covers R672.
func TestSessionQueriesOfOneFleetLeaveRoomForAnother(t *testing.T) {
	r := newQueryRig(t)
	var access auth.Access
	for _, name := range []string{"blue", "green"} {
		if err := access.Add(name+"-token-of-the-test", auth.GrantSpec{Name: name, Fleet: name, May: []string{"observe"}}); err != nil {
			t.Fatal(err)
		}
	}
	r.Config.Auth.Load(nil, &access)
	const request = "GET /sessions?access_token=%s-token-of-the-test"
	for range ruleMaxQueries {
		r.ask(fmt.Sprintf(request, "blue"))
	}
	r.ask(fmt.Sprintf(request, "blue")).wantResponse(" 503 ")
	green := r.ask(fmt.Sprintf(request, "green"))
	if got := green.text(); got != "" {
		t.Fatalf("the query was not queued: %s", got)
	}
	for range ruleMaxQueries + 1 {
		(<-r.hops)()
		r.run()
	}
	green.wantResponse(" 200 ")
}
