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

// Covers R1610.
func TestAnExpiryLearnsOfClaimsAndOfMissingAnswers(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		c.Claimant(c.B, "blue", "ann", "there")
		ask := *c.A.Hub.AskClaims.Load()
		blue := c.A.Hub.StoredFleet("blue")
		for _, isMute := range []bool{false, true} {
			c.C.Mute.Store(isMute)
			isClaimed, err := ask(map[string][]string{"blue": {"there", "gone"}})
			there, gone := isClaimed(blue, "there"), isClaimed(blue, "gone")
			if !there || gone || (err != nil) != isMute {
				c.T.Errorf("a node is mute: %t; claimed: %t and %t; %v", isMute, there, gone, err)
			}
		}
	})
}
