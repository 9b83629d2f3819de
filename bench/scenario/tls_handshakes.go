package scenario

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/client"
)

// steadyRate is in events per second. With 2,000 consumers it takes about a
// third of a core.
const steadyRate = 20

// longRounds is the number of rounds of the measurements in this file.
func (c TLSCost) longRounds() int { return min(c.Rounds, 3) }

// hang measures how long a new client waits for a handshake and one answer.
func (c TLSCost) hang(ctx context.Context, o *Options, sheet *harness.Sheet) error {
	var arriving, hanging, open []float64
	round := func() error {
		relay, err := start(ctx, o, sluiceTarget{}, true, o.Env)
		if err != nil {
			return err
		}
		defer relay.stop()
		var h *load.Hanging
		err = slowestProbe(relay, &arriving, func() (err error) {
			h, err = load.Hang(relay.addr, relay.tls, c.Hanging)
			return err
		})
		if h == nil {
			return err
		}
		defer h.Close()
		err = errors.Join(err, slowestProbe(relay, &hanging, func() error { return client.Pause(ctx, c.Length) }))
		open = append(open, float64(h.Open()))
		return err
	}
	for range c.longRounds() {
		if err := round(); err != nil {
			return err
		}
	}
	title := fmt.Sprintf("%d handshakes hang", c.Hanging)
	sheet.Add(title, "slowest new client while they arrive (ms)", "%s", harness.Spread(arriving))
	sheet.Add(title, "slowest new client afterwards (ms; goal: at most 1000)", "%s", harness.Spread(hanging))
	sheet.Add(title, "still open at the end", "%.0f", harness.Median(open))
	return nil
}

// slowestProbe appends the longest time that a new client takes during f.
func slowestProbe(relay *server, millis *[]float64, f func() error) error {
	prober := load.StartProber(relay.addr, relay.tls, "/healthz", probeEvery, connectTimeout)
	err := f()
	probes := prober.Stop()
	*millis = append(*millis, probes.Latency.Max().Seconds()*1e3)
	return errors.Join(err, probes.Err)
}

// reconnect compares the live consumers' latency while the others are idle and
// while they reconnect. The others follow a session without events.
func (c TLSCost) reconnect(ctx context.Context, o *Options, sheet *harness.Sheet) error {
	relay, err := start(ctx, o, sluiceTarget{}, true, o.Env)
	if err != nil {
		return err
	}
	defer relay.stop()
	others, err := connectTo(ctx, relay, c.Others, "idle")
	if err != nil {
		return err
	}
	defer others.Close()
	live, err := connectTo(ctx, relay, c.Consumers, relaySession)
	if err != nil {
		return err
	}
	defer live.Close()
	stream := steadyStream{live: live}
	var quiet, busy, ratios, took []float64
	for round := range c.longRounds() {
		calm, err := stream.p99(ctx, c.Over/4)
		if err != nil {
			return err
		}
		var reconnecting sync.WaitGroup
		var stats load.ConnectStats
		var othersErr error
		reconnecting.Go(func() { stats, othersErr = others.Reconnect(ctx, c.Over) })
		loaded, err := stream.p99(ctx, c.Over)
		if reconnecting.Wait(); err != nil || othersErr != nil {
			return errors.Join(err, othersErr)
		}
		sheet.Logf("round %d: p99 %.1f ms, and %.1f ms during reconnects", round+1, calm, loaded)
		quiet, busy, ratios = append(quiet, calm), append(busy, loaded), append(ratios, loaded/calm)
		took = append(took, stats.Latency.Quantile(0.99).Seconds()*1e3)
	}
	title := fmt.Sprintf("%d events/s; %d others reconnect over %v", steadyRate, c.Others, c.Over)
	sheet.Add(title, "p99 before (ms)", "%s", harness.Spread(quiet))
	sheet.Add(title, "p99 meanwhile (ms)", "%s", harness.Spread(busy))
	sheet.Add(title, "meanwhile / before (goal: at most 2)", "%s", harness.Spread(ratios))
	sheet.Add(title, "p99 of a reconnect (ms)", "%s", harness.Spread(took))
	return nil
}

// connectTo returns a client with WebSocket consumers of one session.
func connectTo(ctx context.Context, relay *server, count int, session string) (*load.Client, error) {
	c, err := load.New(load.Options{Addr: relay.addr, TLS: relay.tls, Timeout: connectTimeout})
	if err != nil {
		return nil, err
	}
	class := load.Class{Name: session, Count: count}
	sluiceTarget{}.consumer(&class, ask{session: session})
	if _, err := c.Connect(ctx, []load.Class{class}); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// steadyStream publishes to a client's consumers at steadyRate.
type steadyStream struct {
	live      *load.Client
	published int
}

// p99 publishes for some time and returns the latency in milliseconds.
func (s *steadyStream) p99(ctx context.Context, length time.Duration) (float64, error) {
	events, err := newTemplate(usual, 1)
	if err != nil {
		return 0, err
	}
	l := load.Load{
		Publisher: sluiceTarget{}.publisher(events, false), Rate: steadyRate, Timeout: length + loadTimeout,
		First: s.published, Warmup: 1, Events: 2 + int(length.Seconds()*steadyRate),
	}
	s.published += l.Events
	out, err := s.live.Run(ctx, l)
	if err != nil {
		return 0, err
	}
	if out.Lost+out.ConnsLost > 0 {
		return 0, fmt.Errorf("%w: %d deliveries and %d consumers were lost", ErrFailed, out.Lost, out.ConnsLost)
	}
	return out.Latency.Quantile(0.99).Seconds() * 1e3, nil
}
