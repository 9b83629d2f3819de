package aeptest

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// Node is a rig that implements control.Cluster by calling the other rigs.
type Node struct {
	*Rig
	Nodes  map[string]*Node
	handle func([]byte, func([]byte))

	CutOff, Mute atomic.Bool  // it misses its heartbeats; its answers are lost
	Dead         atomic.Bool  // it is listed, but nothing receives its requests
	Delay        atomic.Int64 // of the requests that it receives
	Asked        atomic.Int64 // requests that it has received

	held atomic.Pointer[chan struct{}] // see HoldAnswers
}

func (n *Node) Serve(handle func([]byte, func([]byte))) { n.handle = handle }

func (n *Node) MaxRequestBytes() int { return 4096 }

func (n *Node) Check() error {
	if n.CutOff.Load() {
		return errors.New("no contact")
	}
	return nil
}

func (n *Node) Ask(id string, request []byte) ([]byte, error) {
	if n.Nodes[id].Dead.Load() {
		return nil, deadNode{errors.New("no responders")}
	}
	n.Nodes[id].Asked.Add(1)
	answer := make(chan []byte, 1)
	time.Sleep(time.Duration(n.Nodes[id].Delay.Load()))
	n.Nodes[id].handle(request, func(data []byte) { answer <- data })
	if held := n.Nodes[id].held.Load(); held != nil {
		<-*held
	}
	if n.Nodes[id].Mute.Load() {
		return nil, fmt.Errorf("node %s did not answer", id)
	}
	return <-answer, nil
}

func (n *Node) AskAll(request []byte) (map[string][]byte, error) {
	answers, failed := make(map[string][]byte), n.Check()
	for id, other := range n.Nodes {
		if other != n {
			answer, err := n.Ask(id, request)
			answers[id], failed = answer, cmp.Or(failed, err)
		}
	}
	return answers, failed
}

type deadNode struct{ error }

func (deadNode) NodeGone() {}

// Cluster is three nodes on one log.
type Cluster struct {
	T       *testing.T
	A, B, C *Node
	Log     *historytest.Memory
}

// WithCluster runs a test on three nodes, in simulated time.
func WithCluster(t *testing.T, test func(*Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		log, all := historytest.NewMemory(), make(map[string]*Node)
		log.CarriesTransient = true
		for _, id := range []string{"a", "b", "c"} {
			all[id] = &Node{Rig: NewHistoryRig(t, history.Config{Log: log}), Nodes: all}
			all[id].Surface.Join(all[id])
		}
		c := &Cluster{T: t, A: all["a"], B: all["b"], C: all["c"], Log: log}
		test(c)
		c.Pass(time.Second)
	})
}

// Pass lets d go by on all nodes.
func (c *Cluster) Pass(d time.Duration) {
	const step = 10 * time.Millisecond
	for range d / step {
		time.Sleep(step)
		for _, n := range c.A.Nodes {
			synctest.Wait()
			n.Pass(step)
		}
	}
}

// HoldAnswers keeps a node's answers on their way until release is called.
func (c *Cluster) HoldAnswers(n *Node) (release func()) {
	held := make(chan struct{})
	n.held.Store(&held)
	return func() { close(held) }
}

// Claimant connects an agent that claims a session in its hello.
func (c *Cluster) Claimant(n *Node, grant, agent, session string) *Wire {
	w := n.SocketWith("t-"+grant, HelloClaiming(agent, session))
	c.Pass(Tick)
	w.Frames()
	return w
}

// Send opens a socket on node A, sends the texts and lets the nodes work.
func (c *Cluster) Send(grant string, texts ...string) *Wire {
	w := c.A.JoinAs(grant)
	w.Say(texts...)
	c.Pass(time.Second / 2)
	return w
}

// WantAnswer sends a text to node A, and wants the answers to contain the parts in order.
// It returns the answers.
func (c *Cluster) WantAnswer(grant, text string, parts ...string) string {
	c.T.Helper()
	got := c.Send(grant, text).Answers()
	WantInOrder(c.T, got, parts...)
	return got
}
