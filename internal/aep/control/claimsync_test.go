package control_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R1105, R1108.
func TestRowsShowTheClaimsOfOtherNodes(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		f := c.A.Hub.StoredFleet("blue")
		want := func(after time.Duration, changed bool, parts ...string) {
			c.T.Helper()
			c.Pass(after)
			if names, all := f.Summaries.TakeChanges(true); changed != (all || slices.Contains(names, "s")) {
				c.T.Errorf("changed: %q (all: %t)", names, all)
			}
			aeptest.WantParts(c.T, c.A.RowText(f, "s", aep.NoCeiling), parts...)
		}
		connect := func(n *aeptest.Node, accepts string) *aeptest.Wire {
			return n.SocketWith("t-blue", aeptest.HelloAccepting("s", accepts))
		}
		const pause, cancel, gone = `"commands":["control.pause"],"connected":true`, `"commands":["control.cancel"],"connected":true`, `!"connected"`

		c.A.StartPost("blue", aeptest.Typed(0, "session.started", ""))
		agent := connect(c.B, `"control.pause"`)
		c.Pass(2 * time.Second)
		if c.B.Asked.Load() > 0 {
			c.T.Error("claims are exchanged while nobody watches")
		}
		list := c.A.Dial()
		list.Send("GET /sessions?access_token=t-blue HTTP/1.1\r\nHost: x\r\n\r\n")
		aeptest.WantParts(c.T, list.WantSoon(), `"connected":true`, `"commands":["control.pause"]`)
		c.A.Watches.NoteChanges(true)
		defer c.A.Watches.NoteChanges(false)
		want(0, true, pause)
		want(2*time.Second, false, pause)

		c.B.Mute.Store(true) // the answer with this change is lost
		agent.Reset()
		want(1500*time.Millisecond, false, pause)
		c.B.Mute.Store(false)
		want(time.Second, true, gone)

		connect(c.C, `"control.cancel"`)
		want(time.Second, true, cancel)
		c.C.Dead.Store(true)
		want(2*time.Second, false, cancel)
		want(4*time.Second, true, gone)
		c.C.Dead.Store(false) // as good as a new node
		want(time.Second, true, cancel)
	})
}
