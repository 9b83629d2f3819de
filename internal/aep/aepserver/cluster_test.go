package aepserver_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/test/aeptest"
)

const (
	ruleMaxAsking       = 1024             // R403
	ruleMaxForwardDelay = 20 * time.Second // R404
	ruleProbeTimeout    = 5 * time.Second  // R392
)

var pauseText = aeptest.PauseOf("ann", "s")

// Covers R816.
func TestCommandsCrossNodesInOrder(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		for _, n := range []*aeptest.Node{c.A, c.B} {
			agent, reader := c.Claimant(n, "blue", "ann", "s"), c.C.JoinAs("wall", `{"type":"subscribe"}`)
			resume, release := " "+aeptest.SentBy("ann", "s", "control.resume"), c.Log.Hold()
			sender := c.Send("blue", pauseText, resume, `{"type":"ping","t":1}`)
			agent.WantFrames("before the audit copy is stored")
			sender.WantFrames("before the audit copy is stored")
			release()
			c.Pass(time.Second)
			agent.WantFrames("commands", pauseText, resume)
			sender.WantFrames("answers", `{"type":"pong","t":1}`)
			aeptest.WantInOrder(c.T, reader.Answers(), "control.pause", "control.resume")
			agent.Reset()
			c.Pass(aeptest.Tick)
			c.WantAnswer("blue", pauseText, "no-route")
		}
	})
}

// Covers R403, R404, R814 and R816.
func TestChangesWhileTheAuditCopyIsStored(t *testing.T) {
	f := func(name, code string, deliveries int, change func(c *aeptest.Cluster, agent, sender *aeptest.Wire)) {
		t.Run(name, func(t *testing.T) {
			aeptest.WithCluster(t, func(c *aeptest.Cluster) {
				agent, release := c.Claimant(c.B, "blue", "ann", "s"), c.Log.Hold()
				sender := c.Send("plain", pauseText)
				change(c, agent, sender)
				c.Pass(aeptest.Tick)
				release()
				c.Pass(2 * ruleMaxForwardDelay)
				aeptest.WantInOrder(c.T, sender.Answers(), code)
				if got := strings.Count(agent.Answers(), pauseText); got != deliveries {
					c.T.Errorf("%d deliveries, want %d", got, deliveries)
				}
			})
		})
	}
	f("agent leaves", "no-route", 0, func(_ *aeptest.Cluster, agent, _ *aeptest.Wire) { agent.Reset() })
	f("sender leaves", "", 1, func(_ *aeptest.Cluster, _, sender *aeptest.Wire) { sender.Reset() })
	f("token is revoked", "unauthorized", 0, func(c *aeptest.Cluster, _, _ *aeptest.Wire) { c.A.SetTokens("other") })
	f("second claimant", "ambiguous", 0, func(c *aeptest.Cluster, _, _ *aeptest.Wire) { c.Claimant(c.B, "blue", "ann", "s") })
	f("another fleet claims instead", "no-route", 0, func(c *aeptest.Cluster, agent, _ *aeptest.Wire) {
		agent.Reset()
		c.Claimant(c.B, "red", "ann", "s")
	})
	f("append times out", "unavailable", 0, func(c *aeptest.Cluster, _, _ *aeptest.Wire) { c.Pass(13 * time.Second) })
	f("node is cut off", "unavailable", 0, func(c *aeptest.Cluster, _, _ *aeptest.Wire) { c.B.CutOff.Store(true) })
	f("forward is late", "unavailable", 0, func(c *aeptest.Cluster, _, _ *aeptest.Wire) { c.B.Delay.Store(int64(ruleMaxForwardDelay)) })
	f("answer is lost", "unconfirmed", 1, func(c *aeptest.Cluster, _, _ *aeptest.Wire) { c.B.Mute.Store(true) })
}

// Covers R403, R814 and R816.
func TestRefusalsAcrossNodes(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		agent, reader := c.Claimant(c.B, "blue", "ann", "s"), c.C.JoinAs("plain", `{"type":"subscribe"}`)
		c.WantAnswer("red", pauseText, "no-route")
		c.WantAnswer("bob", pauseText, "no-route")
		c.WantAnswer("blue", pauseText+strings.Repeat(" ", 4096), "limit-exceeded", "4096 bytes (max_payload")
		blue := c.A.Hub.Find("blue")
		for _, text := range []string{pauseText, `{"type":"roster"}`} {
			for reason, fault := range map[string]*atomic.Bool{"node c did not answer": &c.C.Mute, "no contact": &c.A.CutOff} {
				fault.Store(true)
				c.WantAnswer("blue", text, "unavailable", reason)
				fault.Store(false)
			}
			c.A.Router.CountAsking(blue, ruleMaxAsking)
			c.WantAnswer("blue", text, "limit-exceeded", "waiting for other nodes")
			c.A.Router.CountAsking(blue, -ruleMaxAsking)
		}
		reader.WantFrames("audit copies")
		c.Send("ann", pauseText).WantFrames("within the filter")
		agent.WantFrames("commands", pauseText)
	})
}

// Covers R867.
func TestDeadNodeDoesNotRefuseCommandsForOthers(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		c.C.Dead.Store(true)
		c.WantAnswer("blue", pauseText, "unavailable", "no responders")
		for _, n := range []*aeptest.Node{c.A, c.B} {
			agent := c.Claimant(n, "blue", "ann", "s")
			c.Send("blue", pauseText).WantFrames("answers")
			agent.WantFrames("commands", pauseText)
			agent.Reset()
		}
		c.Claimant(c.A, "blue", "ann", "s")
		c.Claimant(c.B, "blue", "ann", "s")
		c.WantAnswer("blue", pauseText, "ambiguous")
	})
}

// Covers R392 and R816.
func TestOldClaimOnAnotherNodeIsProbed(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		old, reconnected := c.Claimant(c.B, "blue", "ann", "s"), c.Claimant(c.C, "blue", "ann", "s")
		old.WantFrames("after the second claim", "ping")
		c.WantAnswer("plain", pauseText, "ambiguous")
		reconnected.WantFrames("after the refusal", "ping")
		reconnected.Pong()
		c.Pass(ruleProbeTimeout)
		c.Send("blue", pauseText)
		reconnected.WantFrames("commands", pauseText)
		old.WantFrames("while it is silent")
		old.Pong()
		c.WantAnswer("blue", pauseText, "ambiguous")
	})
}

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

// Covers R403.
func TestCommandWithHistoryOnOneNode(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		reader, agent := r.JoinAs("wall", `{"type":"subscribe"}`), r.JoinAs("blue", aeptest.StartOf("ann", "s"))
		reader.WantSoon("session.started")
		r.JoinAs("blue", aeptest.PauseOf("ann", "s"))
		agent.WantSoon(aeptest.PauseOf("ann", "s"))
		aeptest.WantInOrder(t, reader.Answers(), "control.pause")
	})
}

// Covers R868.
func TestCommandPassesEventsThatCannotBeStored(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		reader, agent := r.JoinAs("wall", `{"type":"subscribe"}`), r.JoinAs("blue", aeptest.StartOf("ann", "s"))
		reader.WantSoon("session.started")
		defer log.Hold()()
		r.JoinAs("blue", aeptest.StartOf("bob", "stuck"))
		synctest.Wait()
		r.JoinAs("blue", aeptest.PauseOf("ann", "s"))
		agent.WantSoon(aeptest.PauseOf("ann", "s"))
		aeptest.WantInOrder(t, reader.Answers(), "control.pause")
	})
}
