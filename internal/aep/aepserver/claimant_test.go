package aepserver_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

const cancelText = `{"aep":"0.1","id":"c1","type":"control.cancel","time":"2026-07-03T10:00:00Z",` +
	`"source":"aep://test/operator","agent":"operator","session":"s","data":{}}`

func claimingHello(role, sessions string) string {
	return `{"type":"hello","versions":["0.1"],"role":"` + role + `","identity":{"agent":"a","instance":"host"},` +
		`"capabilities":{"experimental":{"sessions":` + sessions + `}}}`
}

// newControlRig returns a rig that routes commands.
func newControlRig(t *testing.T) *aeptest.Rig {
	r := aeptest.NewRig(t, 1<<20)
	r.SetTokens("t")
	return r
}

// joinClaimant opens a socket that claims session s by an event.
func joinClaimant(r *aeptest.Rig) *aeptest.Wire {
	w := r.SocketWith("t", claimingHello("emitter", "[]"), aeptest.Notice(0, 0))
	w.Frames()
	return w
}

// wantRefused sends a command to session s, which must be refused with code.
func wantRefused(r *aeptest.Rig, code string) {
	r.T.Helper()
	got := r.SocketWith("t", aeptest.HelloText, cancelText).Frames()
	if len(got) != 2 || !strings.Contains(got[1], `"code":"`+code+`"`) {
		r.T.Errorf("command answered %q, want %s", got[1:], code)
	}
}

// wantRouted sends a command to session s, which must reach target.
func wantRouted(r *aeptest.Rig, target *aeptest.Wire) {
	r.T.Helper()
	answers := r.SocketWith("t", aeptest.HelloText, cancelText).Frames()[1:]
	if got := target.Frames(); len(answers) > 0 || !slices.Contains(got, cancelText) {
		r.T.Errorf("command answered %q, the target got %q", answers, got)
	}
}

// Covers R145.
func TestClaimInHello(t *testing.T) {
	f := func(role, sessions string, claims int64) {
		t.Helper()
		r := newControlRig(t)
		w := r.SocketWith("t", claimingHello(role, sessions))
		if got := r.Surface.Counters().Claims; got != claims {
			t.Errorf("%s with %s: %d claims, want %d", role, sessions, got, claims)
		}
		if claims > 0 {
			wantRouted(r, w)
			w.Reset()
		}
		wantRefused(r, "no-route")
	}
	f("emitter", `["s"]`, 1)
	f("both", `["\u0073","other","s"]`, 2)
	f("emitter", `[1,null,"",["x"],"s"]`, 1)
	f("emitter", `"s"`, 0)
	f("consumer", `["s"]`, 0)
}

// Covers R392.
func TestSilentClaimantIsSuspended(t *testing.T) {
	for name, speak := range map[string]func(*aeptest.Wire){
		"pong":    (*aeptest.Wire).Pong,
		"message": func(w *aeptest.Wire) { w.Say(`{"type":"pong"}`) },
		"event":   func(w *aeptest.Wire) { w.Say(aeptest.Notice(1, 0)) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newControlRig(t)
			old, reconnected := joinClaimant(r), joinClaimant(r)
			old.WantFrames("after the second claim", "ping")
			r.Pass(5*time.Second - aeptest.Tick)
			wantRefused(r, "ambiguous")
			reconnected.Pong()
			r.Pass(2 * aeptest.Tick)
			wantRouted(r, reconnected)
			old.WantFrames("while it is silent")
			roster := r.SocketWith("t", aeptest.HelloText, `{"type":"roster","id":"r"}`).Frames()[1]
			if strings.Count(roster, `"session":"s"`) != 1 {
				t.Errorf("roster %s, want one claim", roster)
			}

			speak(old)
			wantRefused(r, "ambiguous")
			reconnected.Reset()
			wantRouted(r, old)
		})
	}
}

// Two claimants that answer stay ambiguous, though they name one instance. If
// one falls silent later, the next refused command finds that out.
// Covers R392.
func TestLiveClaimantsStayAmbiguous(t *testing.T) {
	r := newControlRig(t)
	first, second := joinClaimant(r), joinClaimant(r)
	first.Pong()
	r.Pass(10 * time.Second)
	wantRefused(r, "ambiguous")
	first.Pong()
	r.Pass(5*time.Second + aeptest.Tick)
	wantRouted(r, first)
	second.WantFrames("the silent one", "ping")
}

// Covers R392.
func TestOnePingForManySessions(t *testing.T) {
	r := newControlRig(t)
	hello := claimingHello("emitter", `["a","b","s"]`)
	old := r.SocketWith("t", hello)
	old.Frames()
	reconnected := r.SocketWith("t", hello)
	old.WantFrames("after three second claims", "ping")
	old.Reset() // while the ping is unanswered
	r.Pass(6 * time.Second)
	wantRouted(r, reconnected)
}
