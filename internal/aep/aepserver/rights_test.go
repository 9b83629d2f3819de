package aepserver_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/aeptest"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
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

// Covers R643, R644.
func TestPublishingStaysWithinTheFilter(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	aeptest.WantInOrder(t, r.AnswerToPost("bob", aeptest.StartOf("bob", "b")), " 202 ")
	wall, ann := r.JoinAs("wall", `{"type":"subscribe"}`), r.JoinAs("ann")
	for _, ev := range []string{aeptest.StartOf("bob", "new"), aeptest.SentBy("ann", "b", "control.accepted")} {
		aeptest.WantInOrder(t, r.AnswerToPost("ann", aeptest.StartOf("ann", "a"), ev), " 403 ", `"unauthorized","line":1`)
		aeptest.WantInOrder(t, ann.Answers(ev, `{"type":"ping"}`), `"unauthorized","cause"`, "pong")
	}
	aeptest.WantInOrder(t, r.AnswerToPost("bob", aeptest.StartOf("ann", "new")), " 403 ")
	aeptest.WantInOrder(t, r.AnswerToPost("ann", aeptest.PauseOf("ann", "a")), " 403 ", "control-requires-duplex")
	wall.WantFrames("refused events")
	aeptest.WantInOrder(t, wall.Answers(`{"type":"roster"}`), `"entries":[]`)
	aeptest.WantInOrder(t, r.AnswerToPost("red", aeptest.StartOf("ann", "b")), " 202 ")
}

// Covers R645.
func TestHelloClaimsStayWithinTheGrant(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.AnswerToPost("bob", aeptest.StartOf("bob", "b"))
	for name, session := range map[string]string{"wall": "new", "ann": "b", "bob": "new"} {
		aeptest.WantInOrder(t, r.SocketWith("t-"+name).Answers(aeptest.HelloClaiming("ann", session)), "hello", "may not claim 1")
	}
	ann := r.SocketWith("t-ann", aeptest.HelloClaiming("ann", "early"))
	ann.Frames()
	r.JoinAs("ann", aeptest.PauseOf("me", "early"))
	ann.WantFrames("claim without events", aeptest.PauseOf("me", "early"))
	aeptest.WantInOrder(t, r.AnswerToPost("bob", aeptest.StartOf("bob", "early")), " 403 ")

	owner := r.JoinAs("blue", aeptest.StartOf("bob", "early"))
	r.JoinAs("blue", aeptest.PauseOf("me", "early"))
	owner.WantFrames("the owner, despite an earlier claim", aeptest.PauseOf("me", "early"))
}

// Covers R646, R647.
func TestCommandsAreJudgedByTheirTarget(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	bob := r.JoinAs("bob", aeptest.StartOf("bob", "b"))
	wall, command := r.JoinAs("wall", `{"type":"subscribe"}`), aeptest.PauseOf("ann", "b")
	for _, name := range []string{"ann", "red"} {
		w := r.JoinAs(name)
		aeptest.WantInOrder(t, w.Answers(command, aeptest.PauseOf("ann", "unknown")), "no connection claims", "no connection claims")
	}
	aeptest.WantInOrder(t, r.JoinAs("pauser").Answers(aeptest.SentBy("bob", "b", "control.resume")), `"unauthorized"`)
	for _, name := range []string{"bob", "pauser", "plain"} {
		r.JoinAs(name, command)
		bob.WantFrames("command of "+name, command)
		wall.WantFrames("audit copy of "+name, command)
	}
	red := r.JoinAs("red", aeptest.StartOf("bob", "b"))
	r.JoinAs("blue", command)
	bob.WantFrames("same name in another fleet", command)
	red.WantFrames("the other fleet")
	aeptest.WantInOrder(t, r.JoinAs("plain").Answers(command), `"ambiguous"`)
	bob.Reset()
	aeptest.WantInOrder(t, r.JoinAs("plain").Answers(command), `"ambiguous"`, "fleet")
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

const annOnline = `{"aep":"0.1","id":"up","type":"agent.online","time":"2026-01-01T00:00:00Z","source":"aep://ann","agent":"ann"}`

// Covers R643.
func TestSourceCannotNameAnotherAgent(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	for _, ev := range []string{aeptest.StartOf("ann", "a"), annOnline, aeptest.SentBy("ann", "a", "control.accepted")} {
		forged := strings.Replace(ev, "aep://ann", "aep://host/agent/bob", 1)
		aeptest.WantInOrder(t, r.AnswerToPost("ann", forged), " 403 ", "source")
		aeptest.WantInOrder(t, r.JoinAs("ann").Answers(forged), `"unauthorized"`, "source")
		aeptest.WantInOrder(t, r.AnswerToPost("ann", strings.Replace(forged, "bob", "ann", 1)), " 202 ")
		aeptest.WantInOrder(t, r.AnswerToPost("plain", forged), " 202 ")
	}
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
		ln, _ := r.Queries.LaneOf(g)
		list := string(r.Queries.Connections(ln, g, listing.ConnectionPage{}))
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
