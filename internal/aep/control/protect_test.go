package control_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R1641.
func TestSummariesLearnTheClaimsOfAllNodes(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		f := c.A.Hub.StoredFleet("blue")
		want := func(names ...string) {
			c.T.Helper()
			c.Pass(2 * time.Second)
			if got := slices.Sorted(slices.Values(f.Summaries.ClaimedNames())); !slices.Equal(got, names) {
				c.T.Errorf("claimed are %q, want %q", got, names)
			}
		}
		connect := func(n *aeptest.Node, session string) *aeptest.Wire {
			return n.SocketWith("t-blue", aeptest.HelloAccepting(session, ""))
		}
		c.A.StartPost("blue", aeptest.Typed(0, "session.started", ""))
		connect(c.A, "here")
		connect(c.B, "s")
		connect(c.B, "unwritten")
		want("here")

		c.A.Watches.NoteChanges(true)
		later := connect(c.C, "later")
		want("here", "later", "s")
		c.A.StartPost("blue", aeptest.OfSession("unwritten", aeptest.Typed(1, "session.started", "")))
		c.A.RowText(f, "unwritten", aep.NoCeiling)
		later.Reset()
		want("here", "s", "unwritten")

		c.A.Watches.NoteChanges(false)
		want("here")
	})
}

// Covers R1713, R1641.
func TestAnEarlierClaimNoLongerProtectsTheSession(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.LoadPeople(true)
	r.SocketWith("t-bob-agent", aeptest.HelloClaiming("x", "s"))
	aeptest.WantInOrder(t, r.AnswerToPost("ann-agent", aeptest.StartOf("a", "s")), " 202 ")
	if names := r.Hub.Find("blue").Summaries.ClaimedNames(); len(names) > 0 {
		t.Errorf("%q count as claimed", names)
	}
}
