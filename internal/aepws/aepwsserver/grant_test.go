package aepwsserver

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
)

// specs maps tokens to their grants.
type specs map[string]auth.GrantSpec

func spec(name, fleet string, may ...string) auth.GrantSpec {
	return auth.GrantSpec{Name: name, Fleet: fleet, May: may}
}

// load makes the grants and the token "plain" valid.
func (r *rig) load(grants specs) {
	r.t.Helper()
	r.loadInto(&auth.Access{}, grants)
}

// loadInto is load with the other settings of access.
func (r *rig) loadInto(access *auth.Access, grants specs) {
	r.t.Helper()
	for token, s := range grants {
		if err := access.Add(token, s); err != nil {
			r.t.Fatal(err)
		}
	}
	if _, err := r.surface.tokens.Load([]string{"plain"}, access); err != nil {
		r.t.Fatal(err)
	}
}

func grantRig(t *testing.T, grants specs) *rig {
	r := newRig(t, rigConfig{token: "plain", deliver: true})
	r.load(grants)
	return r
}

func (r *rig) openAs(id, token string) *wire {
	r.t.Helper()
	w := r.connect(0, "session_id="+id+"&access_token="+token)
	w.want("opening", "session.ready "+id)
	return w
}

// wantRefused checks that a token is refused for a reason, with a status in the
// handshake and with frames in session.opened.
func (r *rig) wantRefused(token, reason, status string, frames ...string) {
	r.t.Helper()
	w := r.dial(0)
	w.say(handshake("access_token=" + token))
	if got := string(w.Received()); !strings.HasPrefix(got, "HTTP/1.1 "+status) || !strings.Contains(got, reason) {
		r.t.Errorf("%s: got %q, want %s and %q", token, got, status, reason)
	}
	w = r.connect(0, "")
	w.tell(openedWith("refused", token))
	w.want(token, frames...)
	if got := string(w.Received()); !strings.Contains(got, reason) {
		r.t.Errorf("%s: got %q, want %q", token, got, reason)
	}
}

const subscribeAll = `{"type":"subscription.requested","payload":{"types":"*"}}`

// Covers B67.
func TestEachRightAllowsOneThing(t *testing.T) {
	r := grantRig(t, specs{
		"secret-o": spec("wall", "a", "observe"), "secret-p": spec("agent", "b", "publish"), "secret-c": spec("console", "c", "control"),
	})
	try := func(token string, want ...string) {
		t.Helper()
		w := r.openAs("s", token)
		w.tell(subscribeAll, event("e"), strings.Replace(event("c"), "task.progress", commandType, 1))
		r.answered()
		w.want(token, want...)
	}
	try("secret-o", "subscription.created", "event.rejected e unauthorized", "event.rejected c unauthorized")
	try("secret-p", "subscription.rejected unauthorized", "event.rejected c unauthorized", "event.acknowledged e:1")
	try("secret-c", "subscription.rejected unauthorized", "event.rejected e unauthorized", "event.acknowledged c:2")
	for _, want := range []string{"grant=wall fleet=a", `"aepws command" grant=console fleet=c`} {
		if got := r.lines.String(); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("want %q and no token in the log:\n%s", want, got)
		}
	}
}

// Covers B68.
func TestUnenforceableGrantsAreRefused(t *testing.T) {
	observe, publish := []string{"observe"}, []string{"publish"}
	r := grantRig(t, specs{
		"filter":  {Name: "a", May: publish, Filter: `{"session":["s"]}`},
		"capture": {Name: "b", May: observe, Capture: "redacted"},
		"right":   spec("c", "", "operate"),
		"full":    {Name: "d", May: observe, Capture: "full"},
		"writer":  {Name: "e", May: publish, Capture: "none"},
	})
	for _, token := range []string{"filter", "capture", "right"} {
		r.wantRefused(token, token, "403", "session.error unauthorized", "close 1008")
	}
	r.openAs("s", "full")
	r.openAs("s", "writer")
}

// Covers B69.
func TestExpiryAndRenewal(t *testing.T) {
	r := grantRig(t, nil)
	short := spec("wall", "blue", "observe")
	short.Expires = r.clock.Now().Add(time.Second)
	r.load(specs{
		"short": short, "long": spec("renamed", "blue", "observe"),
		"red": spec("wall", "red", "observe"), "writer": spec("wall", "blue", "publish"),
	})
	renewed, expired := r.openAs("r", "short"), r.openAs("e", "short")
	renewed.tell(openedWith("r", "long"))
	for _, token := range []string{"red", "writer", "plain"} {
		expired.tell(openedWith("e", token))
		expired.want(token, "event.rejected unauthorized")
	}
	r.pass(time.Second)
	r.workers[0].EndRevoked()
	r.run()
	renewed.want("renewed", "session.ready r")
	expired.want("expired", "session.error e unauthorized", "close 1008")
	r.wantRefused("short", "expired", "401", "session.error unauthorized", "close 1008")
}

// Covers B70.
func TestGrantLimits(t *testing.T) {
	r := grantRig(t, specs{"t": {Name: "a", May: []string{"publish"}, MaxConnections: 1, EventsPerSecond: 0.5}})
	w := r.openAs("s", "t")
	r.wantRefused("t", "max_connections", "429", "event.rejected internal_error")
	w.tell(event("a"), openedWith("s", "t"), event("b"))
	r.answered()
	w.want("over the rate", "session.ready s", "event.rejected b internal_error rate_limited", "event.acknowledged a:1")
	w.Reset()
	r.pass(2 * time.Second)
	w = r.openAs("s", "t")
	w.tell(event("b"))
	r.answered()
	w.want("later", "event.acknowledged b:2")
}

// Covers B44.
func TestOnlyTheSameGrantTakesASessionOver(t *testing.T) {
	r := grantRig(t, specs{
		"old": spec("a", "blue", "publish"), "new": spec("a", "blue", "publish"),
		"fleet": spec("a", "red", "publish"), "name": spec("b", "blue", "publish"), "rights": spec("a", "blue", "observe"),
	})
	w := r.openAs("s", "old")
	for _, token := range []string{"fleet", "name", "rights", "plain"} {
		r.openAs("s", token)
		w.want(token)
	}
	r.openAs("s", "new")
	w.want("rotated token", "session.closed s replaced", "close 1000")
}

// Covers R3527 and B44.
func TestObserverOfAllFleetsIsNoPlainToken(t *testing.T) {
	r := grantRig(t, specs{"archive": spec("a", "*", "observe"), "namesake": spec("a", "", "observe")})
	plain, namesake := r.openAs("s", "plain"), r.openAs("s", "namesake")
	w := r.openAs("s", "archive")
	plain.want("the plain token's session stays")
	namesake.want("the namesake's session stays")
	w.tell(subscribeAll, event("e"), strings.Replace(event("c"), "task.progress", commandType, 1))
	r.answered()
	w.want("archive", "subscription.created", "event.rejected e unauthorized", "event.rejected c unauthorized")
}
