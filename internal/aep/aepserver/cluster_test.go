package aepserver

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

const (
	ruleMaxAsking       = 1024             // R403
	ruleMaxForwardDelay = 20 * time.Second // R404
	ruleProbeTimeout    = 5 * time.Second  // R392
)

// simNode is a rig that implements Cluster by calling the other rigs.
type simNode struct {
	*rig
	all    map[string]*simNode
	handle func([]byte, func([]byte))

	cutOff, mute atomic.Bool  // it misses its heartbeats; its answers are lost
	dead         atomic.Bool  // it is listed, but nothing receives its requests
	delay        atomic.Int64 // of the requests that it receives
	asked        atomic.Int64 // requests that it has received
}

func (n *simNode) Serve(handle func([]byte, func([]byte))) { n.handle = handle }
func (n *simNode) MaxRequestBytes() int                    { return 4096 }

func (n *simNode) Check() error {
	if n.cutOff.Load() {
		return errors.New("no contact")
	}
	return nil
}

type deadNode struct{ error }

func (deadNode) NodeGone() {}

func (n *simNode) Ask(id string, request []byte) ([]byte, error) {
	if n.all[id].dead.Load() {
		return nil, deadNode{errors.New("no responders")}
	}
	n.all[id].asked.Add(1)
	answer := make(chan []byte, 1)
	time.Sleep(time.Duration(n.all[id].delay.Load()))
	n.all[id].handle(request, func(data []byte) { answer <- data })
	if n.all[id].mute.Load() {
		return nil, fmt.Errorf("node %s did not answer", id)
	}
	return <-answer, nil
}

func (n *simNode) AskAll(request []byte) (map[string][]byte, error) {
	answers, failed := make(map[string][]byte), n.Check()
	for id, other := range n.all {
		if other != n {
			answer, err := n.Ask(id, request)
			answers[id], failed = answer, cmp.Or(failed, err)
		}
	}
	return answers, failed
}

// simCluster is three nodes on one log.
type simCluster struct {
	t       *testing.T
	a, b, c *simNode
	log     *historytest.Memory
}

func withCluster(t *testing.T, test func(*simCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		log, all := historytest.NewMemory(), make(map[string]*simNode)
		log.CarriesTransient = true
		for _, id := range []string{"a", "b", "c"} {
			all[id] = &simNode{rig: newHistoryRig(t, history.Config{Log: log}), all: all}
			all[id].surface.Join(all[id])
		}
		c := &simCluster{t: t, a: all["a"], b: all["b"], c: all["c"], log: log}
		test(c)
		c.pass(time.Second)
	})
}

func (c *simCluster) pass(d time.Duration) {
	const step = 10 * time.Millisecond
	for range d / step {
		time.Sleep(step)
		for _, n := range c.a.all {
			synctest.Wait()
			n.pass(step)
		}
	}
}

// claimant connects an agent that claims a session in its hello.
func (c *simCluster) claimant(n *simNode, grant, agent, session string) *wire {
	w := n.socketWith("t-"+grant, helloClaiming(agent, session))
	c.pass(tick)
	w.frames()
	return w
}

// send opens a socket on node a, sends the texts and lets the nodes work.
func (c *simCluster) send(grant string, texts ...string) *wire {
	w := c.a.joinAs(grant)
	w.say(texts...)
	c.pass(time.Second / 2)
	return w
}

func (c *simCluster) wantAnswer(grant, text string, parts ...string) string {
	c.t.Helper()
	got := c.send(grant, text).answers()
	wantInOrder(c.t, got, parts...)
	return got
}

var pauseText = pauseOf("ann", "s")

// Covers R816.
func TestCommandsCrossNodesInOrder(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		for _, n := range []*simNode{c.a, c.b} {
			agent, reader := c.claimant(n, "blue", "ann", "s"), c.c.joinAs("wall", `{"type":"subscribe"}`)
			resume, release := " "+sentBy("ann", "s", "control.resume"), c.log.Hold()
			sender := c.send("blue", pauseText, resume, `{"type":"ping","t":1}`)
			agent.wantFrames("before the audit copy is stored")
			sender.wantFrames("before the audit copy is stored")
			release()
			c.pass(time.Second)
			agent.wantFrames("commands", pauseText, resume)
			sender.wantFrames("answers", `{"type":"pong","t":1}`)
			wantInOrder(c.t, reader.answers(), "control.pause", "control.resume")
			agent.Reset()
			c.pass(tick)
			c.wantAnswer("blue", pauseText, "no-route")
		}
	})
}

// Covers R403, R404, R814 and R816.
func TestChangesWhileTheAuditCopyIsStored(t *testing.T) {
	f := func(name, code string, deliveries int, change func(c *simCluster, agent, sender *wire)) {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(c *simCluster) {
				agent, release := c.claimant(c.b, "blue", "ann", "s"), c.log.Hold()
				sender := c.send("plain", pauseText)
				change(c, agent, sender)
				c.pass(tick)
				release()
				c.pass(2 * ruleMaxForwardDelay)
				wantInOrder(c.t, sender.answers(), code)
				if got := strings.Count(agent.answers(), pauseText); got != deliveries {
					c.t.Errorf("%d deliveries, want %d", got, deliveries)
				}
			})
		})
	}
	f("agent leaves", "no-route", 0, func(_ *simCluster, agent, _ *wire) { agent.Reset() })
	f("sender leaves", "", 1, func(_ *simCluster, _, sender *wire) { sender.Reset() })
	f("token is revoked", "unauthorized", 0, func(c *simCluster, _, _ *wire) { c.a.setTokens("other") })
	f("second claimant", "ambiguous", 0, func(c *simCluster, _, _ *wire) { c.claimant(c.b, "blue", "ann", "s") })
	f("another fleet claims instead", "no-route", 0, func(c *simCluster, agent, _ *wire) {
		agent.Reset()
		c.claimant(c.b, "red", "ann", "s")
	})
	f("append times out", "unavailable", 0, func(c *simCluster, _, _ *wire) { c.pass(13 * time.Second) })
	f("node is cut off", "unavailable", 0, func(c *simCluster, _, _ *wire) { c.b.cutOff.Store(true) })
	f("forward is late", "unavailable", 0, func(c *simCluster, _, _ *wire) { c.b.delay.Store(int64(ruleMaxForwardDelay)) })
	f("answer is lost", "unconfirmed", 1, func(c *simCluster, _, _ *wire) { c.b.mute.Store(true) })
}

// Covers R403, R814 and R816.
func TestRefusalsAcrossNodes(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		agent, reader := c.claimant(c.b, "blue", "ann", "s"), c.c.joinAs("plain", `{"type":"subscribe"}`)
		c.wantAnswer("red", pauseText, "no-route")
		c.wantAnswer("bob", pauseText, "no-route")
		c.wantAnswer("blue", pauseText+strings.Repeat(" ", 4096), "limit-exceeded", "4096 bytes (max_payload")
		blue := c.a.Hub.Find("blue")
		for _, text := range []string{pauseText, `{"type":"roster"}`} {
			for reason, fault := range map[string]*atomic.Bool{"node c did not answer": &c.c.mute, "no contact": &c.a.cutOff} {
				fault.Store(true)
				c.wantAnswer("blue", text, "unavailable", reason)
				fault.Store(false)
			}
			c.a.Router.CountAsking(blue, ruleMaxAsking)
			c.wantAnswer("blue", text, "limit-exceeded", "waiting for other nodes")
			c.a.Router.CountAsking(blue, -ruleMaxAsking)
		}
		reader.wantFrames("audit copies")
		c.send("ann", pauseText).wantFrames("within the filter")
		agent.wantFrames("commands", pauseText)
	})
}

// Covers R867.
func TestDeadNodeDoesNotRefuseCommandsForOthers(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		c.c.dead.Store(true)
		c.wantAnswer("blue", pauseText, "unavailable", "no responders")
		for _, n := range []*simNode{c.a, c.b} {
			agent := c.claimant(n, "blue", "ann", "s")
			c.send("blue", pauseText).wantFrames("answers")
			agent.wantFrames("commands", pauseText)
			agent.Reset()
		}
		c.claimant(c.a, "blue", "ann", "s")
		c.claimant(c.b, "blue", "ann", "s")
		c.wantAnswer("blue", pauseText, "ambiguous")
	})
}

// Covers R392 and R816.
func TestOldClaimOnAnotherNodeIsProbed(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		old, reconnected := c.claimant(c.b, "blue", "ann", "s"), c.claimant(c.c, "blue", "ann", "s")
		old.wantFrames("after the second claim", "ping")
		c.wantAnswer("plain", pauseText, "ambiguous")
		reconnected.wantFrames("after the refusal", "ping")
		reconnected.pong()
		c.pass(ruleProbeTimeout)
		c.send("blue", pauseText)
		reconnected.wantFrames("commands", pauseText)
		old.wantFrames("while it is silent")
		old.pong()
		c.wantAnswer("blue", pauseText, "ambiguous")
	})
}

// Covers R382 and R816.
func TestRosterCoversAllNodes(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		c.claimant(c.a, "blue", "bob", "here")
		c.claimant(c.b, "blue", "ann", "there")
		c.claimant(c.c, "red", "ann", "apart")
		for grant, want := range map[string][]string{
			"plain": {"here", "there", "apart"}, "blue": {"here", "there"}, "ann": {"there"}, "red": {"apart"},
		} {
			if got := c.wantAnswer(grant, `{"type":"roster"}`, want...); strings.Count(got, `"session"`) != len(want) {
				c.t.Errorf("%s sees %s, want %q", grant, got, want)
			}
		}
	})
}

// Covers R382.
func TestSessionListShowsClaimsOnOtherNodes(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		c.b.joinAs("blue", startOf("ann", "s"))
		c.b.startPost("red", startOf("ann", "s"))
		c.c.mute.Store(true)
		w := c.a.dial()
		w.send("GET /sessions?access_token=t-plain HTTP/1.1\r\nHost: x\r\n\r\n")
		w.wantSoon(`"connected":false,"fleet":"red"`, `"connected":true,"fleet":"blue"`)
	})
}

// Covers R403.
func TestCommandWithHistoryOnOneNode(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, _ *historytest.Memory) {
		reader, agent := r.joinAs("wall", `{"type":"subscribe"}`), r.joinAs("blue", startOf("ann", "s"))
		reader.wantSoon("session.started")
		r.joinAs("blue", pauseOf("ann", "s"))
		agent.wantSoon(pauseOf("ann", "s"))
		wantInOrder(t, reader.answers(), "control.pause")
	})
}

// Covers R868.
func TestCommandPassesEventsThatCannotBeStored(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		reader, agent := r.joinAs("wall", `{"type":"subscribe"}`), r.joinAs("blue", startOf("ann", "s"))
		reader.wantSoon("session.started")
		defer log.Hold()()
		r.joinAs("blue", startOf("bob", "stuck"))
		synctest.Wait()
		r.joinAs("blue", pauseOf("ann", "s"))
		agent.wantSoon(pauseOf("ann", "s"))
		wantInOrder(t, reader.answers(), "control.pause")
	})
}
