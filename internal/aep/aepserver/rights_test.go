package aepserver

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// newRightsRig returns a rig with the plain token "t-plain" and a token "t-NAME"
// for each grant below.
func newRightsRig(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, 64<<20)
	all := []string{"observe", "publish", "control"}
	var access auth.Access
	for _, spec := range []auth.GrantSpec{
		{Name: "red", Fleet: "red", May: all},
		{Name: "blue", Fleet: "blue", May: all},
		{Name: "wall", Fleet: "blue", May: []string{"observe"}},
		{Name: "writer", Fleet: "blue", May: []string{"publish"}},
		{Name: "ann", Fleet: "blue", May: all, Filter: `{"agent":"ann"}`},
		{Name: "bob", Fleet: "blue", May: all, Filter: `{"source":"aep://bob"}`},
		{Name: "pauser", Fleet: "blue", May: all, Filter: `{"type":"control.pause"}`},
		{Name: "slow", Fleet: "blue", May: all, MaxConnections: 1, EventsPerSecond: 1, Expires: time.UnixMilli(7e12)},
		{Name: "brief", Fleet: "blue", May: all, Expires: r.clock.Now().Add(time.Second)},
	} {
		if err := access.Add("t-"+spec.Name, spec); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.Config.Auth.Load([]string{"t-plain"}, &access); err != nil {
		t.Fatal(err)
	}
	return r
}

// sentBy returns an event or command of an agent. Its id is its type.
func sentBy(agent, session, typ string) string {
	seq := `,"seq":1`
	if typ == "control.pause" || typ == "control.resume" {
		seq = ""
	}
	return fmt.Sprintf(`{"aep":"0.1","id":%[3]q,"type":%[3]q,"time":"2026-01-01T00:00:00Z",`+
		`"source":"aep://%[1]s","agent":%[1]q,"session":%[2]q,"cause":"c"%[4]s}`, agent, session, typ, seq)
}

func startOf(agent, session string) string { return sentBy(agent, session, "session.started") }
func pauseOf(agent, session string) string { return sentBy(agent, session, "control.pause") }

func helloClaiming(agent, session string) string {
	return fmt.Sprintf(`{"type":"hello","versions":["0.1"],"identity":{"agent":%q},`+
		`"capabilities":{"experimental":{"sessions":[%q]}}}`, agent, session)
}

// joinAs opens a socket under a grant, sends hello and the texts, and discards
// the answers.
func (r *rig) joinAs(name string, texts ...string) *wire {
	w := r.socketWith("t-"+name, append([]string{helloText}, texts...)...)
	w.frames()
	return w
}

// answers sends the texts and returns the unread frames, one per line.
func (w *wire) answers(texts ...string) string {
	w.say(texts...)
	return strings.Join(w.frames(), "\n")
}

func (r *rig) answerToPost(name string, events ...string) string {
	w, body := r.dial(), relaytest.NDJSON(events...)
	w.send(postHead(fmt.Sprintf("Authorization: Bearer t-%s\r\nContent-Length: %d", name, len(body))) + body)
	return w.text()
}

func (r *rig) answerToGet(name, path string) string {
	w := r.dial()
	w.send("GET " + path + "?access_token=t-" + name + " HTTP/1.1\r\nHost: x\r\n\r\n")
	return w.text()
}

// wantInOrder wants got to contain the parts in order.
func wantInOrder(t testing.TB, got string, parts ...string) {
	t.Helper()
	rest, ok := got, false
	for _, part := range parts {
		if _, rest, ok = strings.Cut(rest, part); !ok {
			t.Errorf("%q is missing in %s", part, got)
			return
		}
	}
}

// Covers R640, R641, R642.
func TestRefusalsNameTheReason(t *testing.T) {
	r := newRightsRig(t)
	r.pass(time.Second)
	wantInOrder(t, r.answerToGet("unknown", "/stream"), " 401 ", "Allow-Origin: *", `"unauthorized"`, "not valid")
	wantInOrder(t, r.answerToGet("brief", "/stream"), " 401 ", `"token-expired"`)
	for _, path := range []string{"/stream", "/connections", "/sessions", "/sessions/events"} {
		wantInOrder(t, r.answerToGet("writer", path), " 403 ", `"unauthorized"`, "observe")
	}
	wantInOrder(t, r.answerToPost("wall", startOf("ann", "a")), " 403 ", "publish")
	wantInOrder(t, r.joinAs("writer").answers(`{"type":"roster"}`, `{"type":"subscribe"}`), "to observe", "to observe")
	wantInOrder(t, r.socketWith("t-wall").answers(helloText, startOf("ann", "a"), pauseOf("ann", "a"), `{"type":"ping"}`),
		`"may":["observe"]`, "right to publish", "right to control", "pong")
}

// Covers R643, R644.
func TestPublishingStaysWithinTheFilter(t *testing.T) {
	r := newRightsRig(t)
	wantInOrder(t, r.answerToPost("bob", startOf("bob", "b")), " 202 ")
	wall, ann := r.joinAs("wall", `{"type":"subscribe"}`), r.joinAs("ann")
	for _, ev := range []string{startOf("bob", "new"), sentBy("ann", "b", "control.accepted")} {
		wantInOrder(t, r.answerToPost("ann", startOf("ann", "a"), ev), " 403 ", `"unauthorized","line":1`)
		wantInOrder(t, ann.answers(ev, `{"type":"ping"}`), `"unauthorized","cause"`, "pong")
	}
	wantInOrder(t, r.answerToPost("bob", startOf("ann", "new")), " 403 ")
	wantInOrder(t, r.answerToPost("ann", pauseOf("ann", "a")), " 403 ", "control-requires-duplex")
	wall.wantFrames("refused events")
	wantInOrder(t, wall.answers(`{"type":"roster"}`), `"entries":[]`)
	wantInOrder(t, r.answerToPost("red", startOf("ann", "b")), " 202 ")
}

// Covers R645.
func TestHelloClaimsStayWithinTheGrant(t *testing.T) {
	r := newRightsRig(t)
	r.answerToPost("bob", startOf("bob", "b"))
	for name, session := range map[string]string{"wall": "new", "ann": "b", "bob": "new"} {
		wantInOrder(t, r.socketWith("t-"+name).answers(helloClaiming("ann", session)), "hello", "may not claim 1")
	}
	ann := r.socketWith("t-ann", helloClaiming("ann", "early"))
	ann.frames()
	r.joinAs("ann", pauseOf("me", "early"))
	ann.wantFrames("claim without events", pauseOf("me", "early"))
	wantInOrder(t, r.answerToPost("bob", startOf("bob", "early")), " 403 ")

	owner := r.joinAs("blue", startOf("bob", "early"))
	r.joinAs("blue", pauseOf("me", "early"))
	owner.wantFrames("the owner, despite an earlier claim", pauseOf("me", "early"))
}

// Covers R646, R647.
func TestCommandsAreJudgedByTheirTarget(t *testing.T) {
	r := newRightsRig(t)
	bob := r.joinAs("bob", startOf("bob", "b"))
	wall, command := r.joinAs("wall", `{"type":"subscribe"}`), pauseOf("ann", "b")
	for _, name := range []string{"ann", "red"} {
		w := r.joinAs(name)
		wantInOrder(t, w.answers(command, pauseOf("ann", "unknown")), "no connection claims", "no connection claims")
	}
	wantInOrder(t, r.joinAs("pauser").answers(sentBy("bob", "b", "control.resume")), `"unauthorized"`)
	for _, name := range []string{"bob", "pauser", "plain"} {
		r.joinAs(name, command)
		bob.wantFrames("command of "+name, command)
		wall.wantFrames("audit copy of "+name, command)
	}
	red := r.joinAs("red", startOf("bob", "b"))
	r.joinAs("blue", command)
	bob.wantFrames("same name in another fleet", command)
	red.wantFrames("the other fleet")
	wantInOrder(t, r.joinAs("plain").answers(command), `"ambiguous"`)
	bob.Reset()
	wantInOrder(t, r.joinAs("plain").answers(command), `"ambiguous"`, "fleet")
}

// Covers R648.
func TestListsAndCountsStayWithinTheGrant(t *testing.T) {
	r := newRightsRig(t)
	for _, name := range []string{"ann", "bob", "red"} {
		r.joinAs(name, startOf(name, "of-"+name))
	}
	wantInOrder(t, r.answerToGet("wall", "/healthz"), `"sessions":2,"subscribers":0,"connections":2`)
	for _, name := range []string{"unknown", "writer", "ann"} {
		wantInOrder(t, r.answerToGet(name, "/healthz"), `{"ok":true}`)
	}
	for name, want := range map[string]int{"plain": 3, "wall": 2, "ann": 1, "red": 1, "pauser": 0} {
		g, _ := r.Config.Auth.Authenticate(nil, "t-"+name, r.clock.Now())
		ln, _ := r.Queries.LaneOf(g)
		list := string(r.Queries.Connections(ln, g, listing.ConnectionPage{}))
		w := r.joinAs(name)
		for _, got := range []string{list, w.answers(`{"type":"roster"}`)} {
			if strings.Count(got, `"of-`) != want || strings.Count(list, `"fleet"`) != want {
				t.Errorf("%s sees %s; want %d entries", name, got, want)
			}
		}
		w.Reset()
		r.run()
	}
}

// Covers R649.
func TestGrantLimitsSocketsAndEvents(t *testing.T) {
	r := newRightsRig(t)
	ev := startOf("ann", "a")
	w, second := r.joinAs("slow", ev, ev), r.dial()
	second.send(relaytest.HandshakeRequest("x", "/socket?access_token=t-slow", relaytest.WSOptions{}))
	wantInOrder(t, second.text(), " 429 ", "max_connections")
	wantInOrder(t, r.answerToPost("slow", ev), " 429 ", "Retry-After: 1", "events_per_second")
	wantInOrder(t, w.answers(pauseOf("ann", "a"), `{"type":"subscribe"}`), `"limit-exceeded"`)
	w.say(ev, `{"type":"ping"}`)
	w.wantFrames("over the rate")
	r.pass(time.Second + 2*tick)
	got := w.answers()
	wantInOrder(t, got, ev)
	wantInOrder(t, got, "pong")

	r.Config.MaxBodyBytes = leastLimitBytes
	w.say(ev, notice(1, leastLimitBytes))
	r.pass(3 * tick)
	wantInOrder(t, w.answers(), "events_per_second", "close 1013")
	r.joinAs("slow") // the connection is free again
}

// Covers R650, R651.
func TestExpiryEndsWhatIsNotRefreshed(t *testing.T) {
	r := newRightsRig(t)
	stream := r.stream("access_token=t-brief", "HTTP/1.1")
	stale, renewed := r.joinAs("brief"), r.joinAs("brief", `{"type":"subscribe"}`)
	refresh := func(name string) string { return `{"type":"refresh","id":7,"token":"t-` + name + `"}` }
	for _, name := range []string{"unknown", "red", "wall", "ann", "plain"} {
		wantInOrder(t, stale.answers(refresh(name)), `"id":7,"code":"unauthorized"`)
	}
	wantInOrder(t, r.joinAs("brief").answers(refresh("blue")), `{"type":"refreshed","id":7}`)
	renewed.send(clientFrame(relaytest.OpText, refresh("slow")) + clientFrame(relaytest.OpText, `{"type":"ping"}`))
	renewed.wantFrames("refresh", `{"type":"refreshed","id":7,"expires":7000000000000}`, `{"type":"pong"}`)
	wantInOrder(t, stale.answers(refresh("slow")), `"limit-exceeded"`)

	r.pass(time.Second)
	r.worker.EndRevoked()
	r.answerToPost("blue", startOf("ann", "a"))
	wantInOrder(t, strings.Join(stream.blocks(true), ""), ": token-expired\n\nend")
	wantInOrder(t, stale.answers(), `"unauthorized"`, "closing", "close 1008 token-expired")
	renewed.wantFrames("after the old expiry", startOf("ann", "a"))
}

// Covers R652.
func TestTrailNamesTheGrant(t *testing.T) {
	r := newRightsRig(t)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	r.answerToPost("wall", startOf("ann", "a"))
	ann, red := r.joinAs("ann", startOf("ann", "a")), r.joinAs("red")
	for range 50 {
		red.say(pauseOf("me", "a"))
		ann.say(pauseOf("me", "a"))
	}
	got := log.String()
	wantInOrder(t, got, "events refused", "grant=wall fleet=blue",
		"msg=command grant=ann fleet=blue type=control.pause id=control.pause session=a outcome=routed")
	if strings.Count(got, "=routed") != 50 || strings.Count(got, "=no-route") != 20 || strings.Contains(got, "t-wall") {
		t.Errorf("want 50 routed commands, 20 refused ones and no token:\n%s", got)
	}
}

const annOnline = `{"aep":"0.1","id":"up","type":"agent.online","time":"2026-01-01T00:00:00Z","source":"aep://ann","agent":"ann"}`

// Covers R643.
func TestSourceCannotNameAnotherAgent(t *testing.T) {
	r := newRightsRig(t)
	for _, ev := range []string{startOf("ann", "a"), annOnline, sentBy("ann", "a", "control.accepted")} {
		forged := strings.Replace(ev, "aep://ann", "aep://host/agent/bob", 1)
		wantInOrder(t, r.answerToPost("ann", forged), " 403 ", "source")
		wantInOrder(t, r.joinAs("ann").answers(forged), `"unauthorized"`, "source")
		wantInOrder(t, r.answerToPost("ann", strings.Replace(forged, "bob", "ann", 1)), " 202 ")
		wantInOrder(t, r.answerToPost("plain", forged), " 202 ")
	}
}

// Covers R652.
func TestEventsLostWhileThrottledAreLogged(t *testing.T) {
	r := newRightsRig(t)
	var log bytes.Buffer
	r.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
	ev := startOf("ann", "a")
	r.joinAs("slow", ev, ev, ev).Reset()
	r.pass(throttleCheck + 2*tick)
	wantInOrder(t, log.String(), "events refused", "events_per_second")
}

// Covers R652.
func TestPostBeyondMaxFleetsIsLogged(t *testing.T) {
	r := newRightsRig(t)
	log := r.recordWarnings()
	for i := range r.Config.Auth.MaxFleets() {
		r.Hub.StoredFleet(fmt.Sprint("f", i)).TakePlace()
	}
	wantInOrder(t, r.answerToPost("red", startOf("ann", "a")), " 503 ")
	wantInOrder(t, log.String(), "events refused", "max_fleets")
}

// Covers R52. An adapter reads this to learn whether its questions can be
// answered, and its own token need not have the right to control.
func TestConnectionsSayThatTheRelayRoutesCommands(t *testing.T) {
	adapter := &auth.Grant{Fleet: "blue", May: auth.Observe | auth.Publish}
	body := newRightsRig(t).surface.NoConnections(adapter)
	wantInOrder(t, string(body), `"control":true`)
}
