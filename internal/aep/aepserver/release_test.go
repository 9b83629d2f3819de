package aepserver_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

func releaseOf(session string) string { return fmt.Sprintf(`{"type":"release","session":%q}`, session) }

func wantClaimCount(r *aeptest.Rig, what string, want int64) {
	r.T.Helper()
	if got := r.Surface.Counters().Claims; got != want {
		r.T.Errorf("%s: %d claims, want %d", what, got, want)
	}
}

// Covers R3308.
func TestAReleaseEndsOnlyItsOwnClaim(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	first := r.SocketWith("t-blue", aeptest.HelloClaiming("ann", "s"))
	second := r.JoinAs("blue", aeptest.StartOf("ann", "s"))
	sender := r.JoinAs("blue", releaseOf("s"))
	second.Say(releaseOf("other"), `{"type":"release"}`, `{"type":"release","session":["s"]}`)
	second.WantFrames("releases of nothing")
	wantClaimCount(r, "releases of nothing", 2)

	first.Say(`{"type":"release","session":"\u0073"}`, releaseOf("s"))
	pause := aeptest.PauseOf("x", "s")
	sender.Say(pause)
	second.WantFrames("after the release", pause)
}

// Covers R3309.
func TestAReleaseKeepsItsOrderWithoutACommit(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		commit := log.Hold()
		w := r.JoinAs("blue", aeptest.StartOf("ann", "a"), aeptest.StartOf("ann", "b"))
		wantClaimCount(r, "before the releases", 2)
		w.Say(releaseOf("a"), aeptest.PingText, releaseOf("b"))
		wantClaimCount(r, "before the commit", 0)
		w.Say(aeptest.StartOf("ann", "b"))
		commit()
		r.Settle()
		wantClaimCount(r, "after a later event and the commit", 1)
		w.WantFrames("after the commit", `{"type":"pong"}`)
	})
}

// Covers R3309.
func TestAReleaseDoesNotOvertakeAThrottledEvent(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	w := r.JoinFromAddress("blue", 1)
	w.Say(aeptest.StartOf("ann", "a"), aeptest.StartOf("ann", "b"), releaseOf("b"))
	wantStored(r, 1)
	r.Pass(2 * time.Second)
	wantStored(r, 2)
	wantClaimCount(r, "after the wait", 1)
}

// Covers R146, R3308.
func TestReleasedSessionsPushOutNoClaim(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	w := r.JoinAs("blue", aeptest.StartOf("ann", "waiting"))
	for i := range 10_001 {
		name := fmt.Sprint("short", i)
		w.Say(aeptest.StartOf("ann", name), releaseOf(name))
	}
	wantClaimCount(r, "after the short sessions", 1)
	pause := aeptest.PauseOf("x", "waiting")
	r.JoinAs("blue", pause)
	w.WantFrames("the waiting session", pause)
}
