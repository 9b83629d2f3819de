package aepserver

import (
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Covers R1105, R1108.
func TestRowsShowTheClaimsOfOtherNodes(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		f := c.a.Hub.StoredFleet("blue")
		want := func(after time.Duration, changed bool, parts ...string) {
			c.t.Helper()
			c.pass(after)
			if names, all := f.Summaries.TakeChanges(true); changed != (all || slices.Contains(names, "s")) {
				c.t.Errorf("changed: %q (all: %t)", names, all)
			}
			wantParts(c.t, c.a.frameOf(f, "s", aep.NoCeiling), parts...)
		}
		connect := func(n *simNode, accepts string) *wire { return n.socketWith("t-blue", helloAccepting("s", accepts)) }
		const pause, cancel, gone = `"commands":["control.pause"],"connected":true`, `"commands":["control.cancel"],"connected":true`, `!"connected"`

		c.a.startPost("blue", typed(0, "session.started", ""))
		agent := connect(c.b, `"control.pause"`)
		c.pass(2 * time.Second)
		if c.b.asked.Load() > 0 {
			c.t.Error("claims are exchanged while nobody watches")
		}
		list := c.a.dial()
		list.send("GET /sessions?access_token=t-blue HTTP/1.1\r\nHost: x\r\n\r\n")
		wantParts(c.t, list.wantSoon(), `"connected":true`, `"commands":["control.pause"]`)
		c.a.Watches.NoteChanges(true)
		defer c.a.Watches.NoteChanges(false)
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
