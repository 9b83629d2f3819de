package aepserver_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R640, R641, R642.
func TestRefusalsNameTheReason(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.Pass(time.Second)
	aeptest.WantInOrder(t, r.AnswerToGet("unknown", "/stream"), " 401 ", "Allow-Origin: *", `"unauthorized"`, "not valid")
	aeptest.WantInOrder(t, r.AnswerToGet("brief", "/stream"), " 401 ", `"token-expired"`)
	for _, path := range []string{"/stream", "/connections", "/sessions", "/sessions/events"} {
		aeptest.WantInOrder(t, r.AnswerToGet("writer", path), " 403 ", `"unauthorized"`, "observe")
	}
	aeptest.WantInOrder(t, r.AnswerToPost("wall", aeptest.StartOf("ann", "a")), " 403 ", "publish")
	aeptest.WantInOrder(t, r.JoinAs("writer").Answers(`{"type":"roster"}`, `{"type":"subscribe"}`), "to observe", "to observe")
	aeptest.WantInOrder(t, r.SocketWith("t-wall").Answers(aeptest.HelloText, aeptest.StartOf("ann", "a"), aeptest.PauseOf("ann", "a"), `{"type":"ping"}`),
		`"may":["observe"]`, "right to publish", "right to control", "pong")
}

// Covers R649.
func TestGrantLimitsSocketsAndEvents(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	ev := aeptest.StartOf("ann", "a")
	w, second := r.JoinAs("slow", ev, ev), r.Dial()
	second.Send(relaytest.HandshakeRequest("x", "/socket?access_token=t-slow", relaytest.WSOptions{}))
	aeptest.WantInOrder(t, second.Text(), " 429 ", "max_connections")
	aeptest.WantInOrder(t, r.AnswerToPost("slow", ev), " 429 ", "Retry-After: 1", "events_per_second")
	aeptest.WantInOrder(t, w.Answers(aeptest.PauseOf("ann", "a"), `{"type":"subscribe"}`), `"limit-exceeded"`)
	w.Say(ev, `{"type":"ping"}`)
	w.WantFrames("over the rate")
	r.Pass(time.Second + 2*aeptest.Tick)
	got := w.Answers()
	aeptest.WantInOrder(t, got, ev)
	aeptest.WantInOrder(t, got, "pong")

	r.Config.MaxBodyBytes = aepserver.LeastLimitBytes
	w.Say(ev, aeptest.Notice(1, aepserver.LeastLimitBytes))
	r.Pass(3 * aeptest.Tick)
	aeptest.WantInOrder(t, w.Answers(), "events_per_second", "close 1013")
	r.JoinAs("slow") // the connection is free again
}

// Covers R650, R651.
func TestExpiryEndsWhatIsNotRefreshed(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	stream := r.Stream("access_token=t-brief", "HTTP/1.1")
	stale, renewed := r.JoinAs("brief"), r.JoinAs("brief", `{"type":"subscribe"}`)
	refresh := func(name string) string { return `{"type":"refresh","id":7,"token":"t-` + name + `"}` }
	for _, name := range []string{"unknown", "red", "wall", "ann", "plain"} {
		aeptest.WantInOrder(t, stale.Answers(refresh(name)), `"id":7,"code":"unauthorized"`)
	}
	aeptest.WantInOrder(t, r.JoinAs("brief").Answers(refresh("blue")), `{"type":"refreshed","id":7}`)
	renewed.Send(aeptest.ClientFrame(relaytest.OpText, refresh("slow")) + aeptest.ClientFrame(relaytest.OpText, `{"type":"ping"}`))
	renewed.WantFrames("refresh", `{"type":"refreshed","id":7,"expires":7000000000000}`, `{"type":"pong"}`)
	aeptest.WantInOrder(t, stale.Answers(refresh("slow")), `"limit-exceeded"`)

	r.Pass(time.Second)
	r.Worker.EndRevoked()
	r.AnswerToPost("blue", aeptest.StartOf("ann", "a"))
	aeptest.WantInOrder(t, strings.Join(stream.Blocks(true), ""), ": token-expired\n\nend")
	aeptest.WantInOrder(t, stale.Answers(), `"unauthorized"`, "closing", "close 1008 token-expired")
	renewed.WantFrames("after the old expiry", aeptest.StartOf("ann", "a"))
}

// Covers R652.
func TestTrailNamesTheGrant(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	r.AnswerToPost("wall", aeptest.StartOf("ann", "a"))
	ann, red := r.JoinAs("ann", aeptest.StartOf("ann", "a")), r.JoinAs("red")
	for range 50 {
		red.Say(aeptest.PauseOf("me", "a"))
		ann.Say(aeptest.PauseOf("me", "a"))
	}
	got := log.String()
	aeptest.WantInOrder(t, got, "events refused", "grant=wall fleet=blue",
		"msg=command grant=ann fleet=blue type=control.pause id=control.pause session=a outcome=routed")
	if strings.Count(got, "=routed") != 50 || strings.Count(got, "=no-route") != 20 || strings.Contains(got, "t-wall") {
		t.Errorf("want 50 routed commands, 20 refused ones and no token:\n%s", got)
	}
}

// Covers R652.
func TestTrailNamesTheQuestionOfAnAnswer(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	ann := r.JoinAs("ann", aeptest.StartOf("ann", "a"))
	pause := aeptest.PauseOf("me", "a")
	ann.Say(strings.ReplaceAll(strings.Replace(pause, "{", `{"subject":"q-7",`, 1), "control.pause", "control.attention.respond"))
	ann.Say(pause)
	aeptest.WantInOrder(t, log.String(), "type=control.attention.respond", "subject=q-7 ", "type=control.pause", `subject="" `)
}

// Covers R652.
func TestEventsLostWhileThrottledAreLogged(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	ev := aeptest.StartOf("ann", "a")
	r.JoinAs("slow", ev, ev, ev).Reset()
	r.Pass(aepserver.ThrottleCheck + 2*aeptest.Tick)
	aeptest.WantInOrder(t, log.String(), "events refused", "events_per_second")
}

// Covers R652.
func TestPostBeyondMaxFleetsIsLogged(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	log := r.RecordWarnings()
	for i := range r.Config.Auth.MaxFleets() {
		r.Hub.StoredFleet(fmt.Sprint("f", i)).TakePlace()
	}
	aeptest.WantInOrder(t, r.AnswerToPost("red", aeptest.StartOf("ann", "a")), " 503 ")
	aeptest.WantInOrder(t, log.String(), "events refused", "max_fleets")
}

// Covers R620.
func TestClosingListsOwnPositions(t *testing.T) {
	r := aeptest.NewViewRig(t)
	w := r.SocketWith("blue", aeptest.HelloText, `{"type":"subscribe","id":"q"}`)
	r.Feed("blue", "a1")
	r.Feed("green", "a7 b7")
	aeptest.LoadObservers(t, r.Config.Auth, &auth.Access{})
	r.Worker.EndRevoked()
	r.Run()
	_, closing, _ := strings.Cut(strings.Join(w.Frames(), "\n"), `"closing"`)
	if !strings.Contains(closing, `"seq":1`) || strings.Contains(closing, `"seq":7`) {
		t.Errorf("closing frame: %s", closing)
	}
}

// Covers R625.
func TestReadingNeedsRightAndConnection(t *testing.T) {
	r := aeptest.NewViewRig(t, auth.GrantSpec{Name: "one", MaxConnections: 1}, auth.GrantSpec{Name: "blind", May: []string{"publish"}})
	f := func(method, query, status string) *aeptest.Wire {
		t.Helper()
		w := r.Dial()
		w.Send(method + " /stream?access_token=" + query + " HTTP/1.1\r\nHost: x\r\n\r\n")
		if got := w.Text(); !strings.HasPrefix(got, "HTTP/1.1 "+status) {
			t.Errorf("%s %s: %q, want %s", method, query, got, status)
		}
		return w
	}
	f("GET", "blind", "403")
	f("HEAD", "one", "200")
	f("GET", "one&live=0", "200")
	f("GET", "one&from=x", "400")
	open := f("GET", "one", "200")
	f("GET", "one", "429")
	open.Reset()
	f("GET", "one", "200")

	w := r.SocketWith("blind", aeptest.HelloText, `{"type":"subscribe","id":"q"}`)
	r.Feed("default", "a0")
	if got := w.Frames(); len(got) != 2 || !strings.Contains(got[1], `"unauthorized"`) {
		t.Errorf("subscribe without the right: %q", got)
	}
}
