package control_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// bob's token filters on the source, which a claim does not show. Covers R3200.
func TestTheSummaryAdmitsACommandToASessionWithoutABuffer(t *testing.T) {
	f := func(name, claimant string, want bool, events ...string) {
		t.Helper()
		r := aeptest.NewRightsRig(t)
		r.AnswerToPost("blue", events...)
		r.Hub.Find("blue").Buffers.Clear()
		target := r.SocketWith("t-"+claimant, aeptest.HelloClaiming("ann", "s"))
		target.Frames()
		answers := r.JoinAs("bob").Answers(aeptest.PauseOf("me", "s"), `{"type":"roster"}`)
		delivered, listed := len(target.Frames()) == 1, strings.Contains(answers, `[{"session":"s"`)
		if delivered != want || listed != want || strings.Contains(answers, "no-route") == want {
			t.Errorf("%s: delivered is %t, and the sender gets %s", name, delivered, answers)
		}
	}
	own := aeptest.StartOf("bob", "s")
	f("his own session", "blue", true, own)
	f("somebody else's", "blue", false, aeptest.StartOf("eve", "s"))
	f("no summary", "blue", false, aeptest.StartOf("bob", "other"))
	f("a claimant that has taken the name", "ann", false, own)
	f("events that disagree", "blue", false, own, strings.Replace(aeptest.StartOf("eve", "s"), `"seq":1`, `"seq":2`, 1))
}

// Covers R3200.
func TestTheSummaryAdmitsACommandFromAnotherNode(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		c.A.StartPost("blue", aeptest.StartOf("bob", "s"))
		c.Pass(time.Second)
		target := c.Claimant(c.B, "blue", "server", "s")
		for _, n := range c.A.Nodes {
			n.Hub.Find("blue").Buffers.Clear()
		}
		c.WantAnswer("ann", aeptest.PauseOf("me", "s"), "no-route")
		c.Send("bob", aeptest.PauseOf("me", "s"))
		target.WantFrames("bob's command", aeptest.PauseOf("me", "s"))
	})
}

// Covers R647.
func TestAnEvictionGivesNoOtherFleetTheCommands(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.AnswerToPost("blue", aeptest.StartOf("bob", "open"), aeptest.SentBy("bob", "over", "session.ended"))
	r.Hub.Find("blue").Buffers.Clear()
	red := r.JoinAs("red", aeptest.StartOf("eve", "open"), aeptest.StartOf("eve", "over"))
	aeptest.WantInOrder(t, r.JoinAs("plain").Answers(aeptest.PauseOf("me", "open"), aeptest.PauseOf("me", "over")), "ambiguous")
	red.WantFrames("only for the name that is free", aeptest.PauseOf("me", "over"))
}
