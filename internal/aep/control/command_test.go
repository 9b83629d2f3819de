package control_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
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

// Covers R397, R398.
func TestOnlyTheTargetGetsTheTextOfAnAnswerOnAnyNode(t *testing.T) {
	answer := strings.Replace(aeptest.SentBy("ann", "s", "control.attention.respond"), `"seq":1`,
		`"subject":"q","data":{"answer":{"text":"tangerine","values":{"word":"tangerine","n":2,"sure":true}}}`, 1)
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		for _, n := range []*aeptest.Node{c.A, c.B} {
			agent, reader := c.Claimant(n, "blue", "ann", "s"), c.C.JoinAs("blue", `{"type":"subscribe"}`)
			sender := c.Send("blue", answer)
			c.Pass(time.Second)
			sender.WantFrames("refusals")
			agent.WantFrames("the command", answer)
			aeptest.WantInOrder(c.T, reader.Answers(), `"data":{"answer":{"values":{"sure":true}}}`)
			agent.Reset()
			c.Pass(aeptest.Tick)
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

const helloWithSenders = `{"type":"hello","versions":["0.1"],"capabilities":{"experimental":{"senders":true}}}`

// Covers R1700, R1713, R1714.
func TestOwnersAndSendersHoldAcrossNodes(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		for _, n := range c.A.Nodes {
			n.LoadPeople(true)
		}
		squatter := c.Claimant(c.C, "bob-agent", "x", "s")
		agent := c.B.SocketWith("t-ann-agent", helloWithSenders, aeptest.StartOf("a", "s"))
		c.Pass(time.Second)
		agent.Frames()
		c.WantAnswer("bob", aeptest.ResumeOf("s"), `"unauthorized"`, `belongs to \"ann\"`)
		c.Send("bob", aeptest.PauseOf("x", "s"))
		c.Send("lead", aeptest.ResumeOf("s"))
		c.Send("plain", aeptest.ResumeOf("s"))
		agent.WantFrames("the commands",
			`{"type":"sender","id":"control.pause","grant":"bob"}`, aeptest.PauseOf("x", "s"),
			`{"type":"sender","id":"control.resume","grant":"lead"}`, aeptest.ResumeOf("s"),
			`{"type":"sender","id":"control.resume","grant":"(plain)"}`, aeptest.ResumeOf("s"))
		squatter.WantFrames("the earlier claimant", "ping")
	})
}
