package aepserver

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Covers R1105, R1108.
func TestRowsShowTheClaimsOfOtherNodes(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		s, f := c.a.surface, c.a.surface.hub.StoredFleet("blue")
		want := func(after time.Duration, changed bool, parts ...string) {
			c.t.Helper()
			c.pass(after)
			if names, all := f.Summaries.TakeChanges(true); changed != (all || slices.Contains(names, "s")) {
				c.t.Errorf("changed: %q (all: %t)", names, all)
			}
			wantParts(c.t, frameOf(s, f, "s", aep.NoCeiling), parts...)
		}
		connect := func(n *simNode, accepts string) *wire { return n.socketWith("t-blue", helloAccepting("s", accepts)) }
		const pause, cancel, gone = `"commands":["control.pause"],"connected":true`, `"commands":["control.cancel"],"connected":true`, `!"connected"`

		c.a.startPost("blue", typed(0, "session.started", ""))
		agent := connect(c.b, `"control.pause"`)
		c.pass(2 * time.Second)
		if c.b.surface.routing.claimLog.on.Load() {
			c.t.Error("claims are exchanged while nobody watches")
		}
		wantParts(c.t, string(listing{Info: f.Buffers.List()[0], fleet: f}.text(new(aep.Filter), s.claimsElsewhere(&auth.Grant{Fleet: "blue"}))),
			`"connected":true`, `"commands":["control.pause"]`)
		s.noteChanges(true)
		defer s.noteChanges(false)
		want(0, true, pause)
		want(2*time.Second, false, pause)

		c.b.mute.Store(true) // the answer with this change is lost
		agent.Reset()
		want(1500*time.Millisecond, false, pause)
		c.b.mute.Store(false)
		want(time.Second, true, gone)

		connect(c.c, `"control.cancel"`)
		want(time.Second, true, cancel)
		c.c.dead.Store(true)
		want(2*time.Second, false, cancel)
		want(4*time.Second, true, gone)
		c.c.dead.Store(false) // as good as a new node
		want(time.Second, true, cancel)
	})
}

// Covers R1108.
func TestClaimLogIsBounded(t *testing.T) {
	s := newRig(t, 1<<20).surface
	l, f := &s.routing.claimLog, s.hub.All()[0]
	first, _ := l.since(nil)
	for i := range maxLoggedClaims + 1 {
		s.noteClaim(f, fmt.Sprint(i))
	}
	behind, _ := l.since(map[uint64]uint64{first.Log: first.Next})
	near, changed := l.since(map[uint64]uint64{first.Log: maxLoggedClaims})
	if !first.Full || !behind.Full || near.Full || len(changed) != 1 || changed[0].session != fmt.Sprint(maxLoggedClaims) {
		t.Errorf("%+v, %+v, then %+v with %v", first, behind, near, changed)
	}
	l.askedAt = l.askedAt.Add(-2 * claimLogFor)
	s.noteClaim(f, "unlogged")
	if later, _ := l.since(map[uint64]uint64{near.Log: near.Next}); !later.Full || l.changed != nil {
		t.Errorf("after a pause: %+v", later)
	}
}
