package demo

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// An agent that waits for a human publishes nothing, and still gets commands
// from the next relay.
func TestIdleAgentClaimsAfterReconnect(t *testing.T) {
	first, _ := startRelay(t, testToken)
	second, _ := startRelay(t, testToken)
	front := newFront(t, first)
	p := &player{commands: make(chan fleetCommand, commandCount), opts: Options{
		Relay: newClient(t, front.ln.Addr().String(), testToken),
		Fleet: fleet.Config{Agents: 1, Rate: 1, Control: true, Start: time.Now()},
	}}
	var err error
	if p.fleet, err = fleet.New(p.opts.Fleet); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	out := &publisher{player: p, queue: make(chan fleet.Event, queueCount)}
	defer close(out.queue)
	running.Go(func() { out.run(ctx) })
	session, sent := "", int64(0)
	for ; session == ""; sent++ {
		e, _ := p.fleet.Next()
		session = parseEvent(t, string(e.Text)).Session
		out.queue <- e
	}
	poll.Until(t, "accepting the events", func() bool { return p.counts.accepted.Load() >= sent })
	front.turn(second)
	relay := newClient(t, second, testToken)
	order := publish.Order{Type: publish.TypePause, Session: session, Source: "aep://test", Agent: "test", Window: patience}
	running.Go(func() {
		for err := publish.ErrNoRoute; errors.Is(err, publish.ErrNoRoute); time.Sleep(20 * time.Millisecond) { // pacing
			_, err = publish.Command(ctx, relay, order)
		}
	})
	select {
	case <-p.commands:
	case <-ctx.Done():
		t.Error("no command reaches the agent")
	}
}
