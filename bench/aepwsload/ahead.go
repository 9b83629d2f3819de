package aepwsload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// Ahead publishes events without waiting for any answer, half-closes, and fails
// unless all are acknowledged in order. It writes the rate to out.
func Ahead(ctx context.Context, program Program, events int, out io.Writer) error {
	return program.with(func(r *relay) error {
		p, err := newPublisher(r.Addr, "bench.ahead", 0, 0, false)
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
		if err = errors.Join(err, p.Close(), <-sent); err != nil {
			return fmt.Errorf("after %d of %d acknowledgements: %w", reader.acked, events, err)
		}
		_, err = fmt.Fprintf(out, "%d events (%d MiB) acknowledged, %.0f a second\n",
			events, events*eventBytes>>20, float64(events)/took.Seconds())
		return err
	})
}

func (p *publisher) sendAndHalfClose(events int) error {
	for p.sent < events {
		if err := p.send(min(256, events-p.sent)); err != nil {
			return err
		}
	}
	return p.Conn.(interface{ CloseWrite() error }).CloseWrite()
}
