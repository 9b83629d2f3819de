package aepserver

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

const cancelText = `{"aep":"0.1","id":"c1","type":"control.cancel","time":"2026-07-03T10:00:00Z",` +
	`"source":"aep://test/operator","agent":"operator","session":"s","data":{}}`

func claimingHello(role, sessions string) string {
	return `{"type":"hello","versions":["0.1"],"role":"` + role + `","identity":{"agent":"a","instance":"host"},` +
		`"capabilities":{"experimental":{"sessions":` + sessions + `}}}`
}

// newControlRig returns a rig that routes commands.
func newControlRig(t *testing.T) *rig {
	r := newRig(t, 1<<20)
	r.setTokens("t")
	return r
}

// agent opens a socket that claims session s by an event.
func (r *rig) agent() *wire {
	w := r.socketWith("t", claimingHello("emitter", "[]"), notice(0, 0))
	w.frames()
	return w
}

// wantRefused sends a command to session s, which must be refused with code.
func (r *rig) wantRefused(code string) {
	r.t.Helper()
	got := r.socketWith("t", helloText, cancelText).frames()
	if len(got) != 2 || !strings.Contains(got[1], `"code":"`+code+`"`) {
		r.t.Errorf("command answered %q, want %s", got[1:], code)
	}
}

// wantRouted sends a command to session s, which must reach target.
func (r *rig) wantRouted(target *wire) {
	r.t.Helper()
	answers := r.socketWith("t", helloText, cancelText).frames()[1:]
	if got := target.frames(); len(answers) > 0 || !slices.Contains(got, cancelText) {
		r.t.Errorf("command answered %q, the target got %q", answers, got)
	}
}

func (w *wire) pong() { w.send(clientFrame(relaytest.OpPong, "")) }

func TestR145ClaimInHello(t *testing.T) {
	f := func(role, sessions string, claims int64) {
		t.Helper()
		r := newControlRig(t)
		w := r.socketWith("t", claimingHello(role, sessions))
		if got := r.surface.Counters().Claims; got != claims {
			t.Errorf("%s with %s: %d claims, want %d", role, sessions, got, claims)
		}
		if claims > 0 {
			r.wantRouted(w)
			w.Reset()
		}
		r.wantRefused("no-route")
	}
	f("emitter", `["s"]`, 1)
	f("both", `["\u0073","other","s"]`, 2)
	f("emitter", `[1,null,"",["x"],"s"]`, 1)
	f("emitter", `"s"`, 0)
	f("consumer", `["s"]`, 0)
}

func TestR392SilentClaimantIsSuspended(t *testing.T) {
	for name, speak := range map[string]func(*wire){
		"pong":    (*wire).pong,
		"message": func(w *wire) { w.say(`{"type":"pong"}`) },
		"event":   func(w *wire) { w.say(notice(1, 0)) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newControlRig(t)
			old, reconnected := r.agent(), r.agent()
			old.wantFrames("after the second claim", "ping")
			r.pass(5*time.Second - tick)
			r.wantRefused("ambiguous")
			reconnected.pong()
			r.pass(2 * tick)
			r.wantRouted(reconnected)
			old.wantFrames("while it is silent")
			roster := r.socketWith("t", helloText, `{"type":"roster","id":"r"}`).frames()[1]
			if strings.Count(roster, `"session":"s"`) != 1 {
				t.Errorf("roster %s, want one claim", roster)
			}

			speak(old)
			r.wantRefused("ambiguous")
			reconnected.Reset()
			r.wantRouted(old)
		})
	}
}

// Two claimants that answer stay ambiguous, though they name one instance. If
// one falls silent later, the next refused command finds that out.
func TestR392LiveClaimantsStayAmbiguous(t *testing.T) {
	r := newControlRig(t)
	first, second := r.agent(), r.agent()
	first.pong()
	r.pass(10 * time.Second)
	r.wantRefused("ambiguous")
	first.pong()
	r.pass(5*time.Second + tick)
	r.wantRouted(first)
	second.wantFrames("the silent one", "ping")
}

func TestR392OnePingForManySessions(t *testing.T) {
	r := newControlRig(t)
	hello := claimingHello("emitter", `["a","b","s"]`)
	old := r.socketWith("t", hello)
	old.frames()
	reconnected := r.socketWith("t", hello)
	old.wantFrames("after three second claims", "ping")
	old.Reset() // while the ping is unanswered
	r.pass(6 * time.Second)
	r.wantRouted(reconnected)
}
