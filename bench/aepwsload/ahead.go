package aepwsload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Ahead publishes events without waiting for any answer, half-closes, and fails
// unless all are acknowledged in order.
func Ahead(events int) runner.Benchmark {
	name := fmt.Sprintf("%d events (%d MiB) acknowledged", events, events*eventBytes>>20)
	play := func(ctx context.Context, t *runner.Trial) error {
		p, err := newPublisher(relayOf(t).Addr, "bench.ahead", 0)
		if err != nil {
			return err
		}
		reader := *p
		sent := make(chan error, 1)
		began := time.Now()
		go func() { sent <- p.sendAndHalfClose(events) }()
		for reader.sent = events; reader.acked < events && err == nil; {
			_, err = reader.receive()
			err = errors.Join(err, ctx.Err())
		}
		took := time.Since(began)
		if err := errors.Join(err, p.Close(), <-sent); err != nil {
			return fmt.Errorf("after %d of %d acknowledgements: %w", reader.acked, events, err)
		}
		t.Record(name, results.EventsPerSecond.Of(float64(events)/took.Seconds()))
		return nil
	}
	return runner.Benchmark{
		Layout: results.Layout{Name: "ahead", Title: "A publisher ahead of the disk"},
		Loads:  []runner.Load{{Name: name, Servers: []server.Spec{sluice()}, Open: runner.EachRound(play)}},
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
