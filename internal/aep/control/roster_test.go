package control_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R382 and R816.
func TestRosterCoversAllNodes(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		c.Claimant(c.A, "blue", "bob", "here")
		c.Claimant(c.B, "blue", "ann", "there")
		c.Claimant(c.C, "red", "ann", "apart")
		for grant, want := range map[string][]string{
			"plain": {"here", "there", "apart"}, "blue": {"here", "there"}, "ann": {"there"}, "red": {"apart"},
		} {
			if got := c.WantAnswer(grant, `{"type":"roster"}`, want...); strings.Count(got, `"session"`) != len(want) {
				c.T.Errorf("%s sees %s, want %q", grant, got, want)
			}
		}
	})
}

// Covers R382.
func TestSessionListShowsClaimsOnOtherNodes(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		c.B.JoinAs("blue", aeptest.StartOf("ann", "s"))
		c.B.StartPost("red", aeptest.StartOf("ann", "s"))
		c.C.Mute.Store(true)
		w := c.A.Dial()
		w.Send("GET /sessions?access_token=t-plain HTTP/1.1\r\nHost: x\r\n\r\n")
		w.WantSoon(`"connected":false,"fleet":"red"`, `"connected":true,"fleet":"blue"`)
	})
}
