package aepserver

import (
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Covers R1641.
func TestSummariesLearnTheClaimsOfAllNodes(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		f := c.a.Hub.StoredFleet("blue")
		want := func(names ...string) {
			c.t.Helper()
			c.pass(2 * time.Second)
			if got := slices.Sorted(slices.Values(f.Summaries.ClaimedNames())); !slices.Equal(got, names) {
				c.t.Errorf("claimed are %q, want %q", got, names)
			}
		}
		connect := func(n *simNode, session string) *wire { return n.socketWith("t-blue", helloAccepting(session, "")) }
		c.a.startPost("blue", typed(0, "session.started", ""))
		connect(c.a, "here")
		connect(c.b, "s")
		connect(c.b, "unwritten")
		want("here")

		c.a.Watches.NoteChanges(true)
		later := connect(c.c, "later")
		want("here", "later", "s")
		c.a.startPost("blue", ofSession("unwritten", typed(1, "session.started", "")))
		c.a.frameOf(f, "unwritten", aep.NoCeiling)
		later.Reset()
		want("here", "s", "unwritten")

		c.a.Watches.NoteChanges(false)
		want("here")
	})
}
