package natsfaults

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// attemptTime is how long one check waits for what is on its way, before the next one begins.
const attemptTime = 3 * time.Second

// node is a relay with an agent and a subscriber, neither of which reconnects.
type node struct {
	*fixture.Relay
	t       *testing.T
	name    string
	process *process.Relay
	session string // the agent's
	agent   *relaytest.ControlTarget
	stream  *fixture.Stream // of the session "check"
}

func attach(t *testing.T, name string, p *process.Relay) *node {
	n := &node{Relay: &fixture.Relay{Addr: p.Addr, Token: fixture.Token}, t: t, name: name, process: p, session: rand.Text()}
	poll.NoError(t, func() error { return checkReady(t, p) })
	n.stream = n.Stream(t, "filter="+url.QueryEscape(`{"session":"check"}`), relaytest.StreamOptions{})
	agent, err := relaytest.StartControlTarget(relaytest.TargetConfig{
		Addr: n.Addr, Token: n.Token, Session: n.session, Accepts: []string{"control.pause"},
	})
	fixture.NoError(t, err)
	t.Cleanup(func() { _ = agent.Close() })
	n.agent = agent
	return n
}

func checkReady(t *testing.T, p *process.Relay) error {
	if status, reason := testrelay.Readiness(t, p); status != http.StatusOK {
		return errors.New(reason)
	}
	return nil
}

// checkWith sends a large event and a command through n, and expects both at the other node.
func (n *node) checkWith(other *node) error {
	if err := checkReady(n.t, n.process); err != nil {
		return err
	}
	if refused, _ := n.process.Metric("sluice_cluster_subscriptions_refused"); refused != 0 { // 1.9.0 has none
		return errors.New("it lacks a subscription")
	}
	id, err := post(n.Addr, "check", 300<<10)
	if err != nil {
		return err
	}
	for block := (relaytest.Block{}); !strings.Contains(block.Data, id); {
		if block, err = other.stream.Next(attemptTime); err != nil {
			return fmt.Errorf("its event does not arrive: %w", err)
		}
	}
	operator := n.Socket(n.t, "")
	defer operator.Close()
	before := other.agent.Executed()
	operator.Say(relaytest.Command("control.pause", other.session).JSON())
	if !poll.Within(attemptTime, func() bool { return other.agent.Executed() > before }) {
		return errors.New("its command does not arrive")
	}
	return nil
}

var client = &http.Client{Timeout: poll.Patience, Transport: &http.Transport{DisableKeepAlives: true}}

// post sends a new event of about so many bytes that do not compress, once.
func post(addr, session string, size int) (id string, err error) {
	var text strings.Builder
	for text.Len() < size {
		text.WriteString(rand.Text())
	}
	id = rand.Text()
	e := relaytest.Event{ID: id, Session: session, Seq: uint64(time.Now().UnixMicro()), Severity: "notice", Data: `{"text":"` + text.String() + `"}`}
	req, err := http.NewRequest(http.MethodPost, "http://"+addr+"/events", strings.NewReader(e.JSON()))
	if err != nil {
		return id, err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + fixture.Token}, "Content-Type": {fixture.JSON}, "Aep-Version": {"0.1"}}
	res, err := client.Do(req)
	if err != nil {
		return id, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusAccepted {
		return id, fmt.Errorf("an event gets %s", res.Status)
	}
	return id, nil
}

// history is what the cluster has promised to keep.
type history struct {
	mu           sync.Mutex
	acknowledged []string // ids
}

// publishTo keeps commits under way on each node, until stop is called. No event is sent twice.
func (h *history) publishTo(addrs ...string) (stop func()) {
	var publishers sync.WaitGroup
	stopped := make(chan struct{})
	for _, addr := range addrs {
		for _, size := range []int{100, 100, 20 << 10} {
			publishers.Go(func() { h.publish(addr, size, stopped) })
		}
	}
	return sync.OnceFunc(func() {
		close(stopped)
		publishers.Wait()
	})
}

func (h *history) publish(addr string, size int, stopped <-chan struct{}) {
	session := "load-" + rand.Text()
	for {
		if id, err := post(addr, session, size); err == nil {
			h.mu.Lock()
			h.acknowledged = append(h.acknowledged, id)
			h.mu.Unlock()
		}
		select {
		case <-stopped:
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (h *history) acknowledgedCount() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.acknowledged)
}

// check reads the whole history through a node. The publishers have stopped.
func (h *history) check(t *testing.T, n *node) {
	last, err := post(n.Addr, "check", 0)
	fixture.NoError(t, err)
	stream := n.Stream(t, "cursor=start", relaytest.StreamOptions{})
	stored := map[string]int{}
	for stored[last] == 0 {
		id := fixture.Submatch(t, `"id":"([^"]+)"`, stream.Event().Data)
		stored[id]++
		if stored[id] > 1 {
			t.Errorf("the %s node has the event %s twice", n.name, id)
		}
	}
	for _, id := range h.acknowledged {
		if stored[id] == 0 {
			t.Errorf("the %s node lacks the acknowledged event %s", n.name, id)
		}
	}
}
