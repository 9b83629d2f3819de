package aepwsload

import (
	"context"
	"errors"
	"testing"

	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Covers R730, R732.
func TestPublisherThatRunsAheadAndHalfClosesGetsEveryAnswer(t *testing.T) {
	const events = 20_000
	var reader publisher
	play := func(_ context.Context, trial *runner.Trial) error {
		p, err := newPublisher(relayOf(trial).Addr, "bench.ahead", 0)
		if err != nil {
			return err
		}
		reader = *p
		reader.sent = events
		sent := make(chan error, 1)
		go func() { sent <- p.sendAndHalfClose(events) }()
		for reader.acked < events && err == nil {
			_, err = reader.receive() // checks the order
		}
		return errors.Join(err, p.Close(), <-sent)
	}
	ahead := runner.Load{Name: "ahead", Servers: []server.Spec{sluice()}, Open: runner.EachRound(play)}
	if _, err := measure(t, runner.Benchmark{Loads: []runner.Load{ahead}}); err != nil || reader.acked != events {
		t.Fatalf("%d of %d acknowledgements: %v", reader.acked, events, err)
	}
}

func (p *publisher) sendAndHalfClose(events int) error {
	for p.sent < events {
		if err := p.send(min(256, events-p.sent)); err != nil {
			return err
		}
	}
	return p.Conn.(interface{ CloseWrite() error }).CloseWrite()
}
