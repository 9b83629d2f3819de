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
		err = errors.Join(err, slowestProbe(relay, &hanging, func() error { return client.Pause(ctx, c.Settle) }))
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
	sheet.Add(title, "slowest new client afterwards (ms)", "%s", harness.Spread(hanging))
	sheet.Add(title, "still open at the end", "%.0f", harness.Median(open))
	return nil
}

// slowestProbe appends the longest time that a new client takes during f.
func slowestProbe(relay *launched, millis *[]float64, f func() error) error {
	prober := load.StartProber(relay.addr, relay.tls, "/healthz", probeEvery, connectTimeout)
	err := f()
	probes := prober.Stop()
	*millis = append(*millis, probes.Latency.Max().Seconds()*1e3)
	return errors.Join(err, probes.Err)
}

// reconnect compares the live consumers' latency while the others are idle and
// while they reconnect. The others follow a session without events. Reconnects at
// the same rate on a second relay show how much is due to sharing the cores.
func (c TLSCost) reconnect(ctx context.Context, o *Options, sheet *harness.Sheet) error {
	const shorter = 4 // than the main load, for the two that it is compared with
	var crowds [2]crowd
	for i, share := range []int{1, shorter} {
		relay, err := start(ctx, o, sluiceTarget{}, true, o.Env)
		if err != nil {
			return err
		}
		defer relay.stop()
		others, err := connectTo(ctx, relay, c.Others/share, "idle")
		if err != nil {
			return err
		}
		defer others.Close()
		crowds[i] = crowd{relay: relay, others: others, over: c.Over / time.Duration(share)}
	}
	same, second := &crowds[0], &crowds[1]
	live, err := connectTo(ctx, same.relay, c.Consumers, relaySession)
	if err != nil {
		return err
	}
	defer live.Close()
	stream := &steadyStream{live: live}
	var quiet []float64
	for round := range c.longRounds() {
		p99, err := stream.p99(ctx, c.Over/shorter)
		if err != nil {
			return err
		}
		quiet = append(quiet, p99)
		for i := range crowds {
			if err := crowds[i].reconnect(ctx, stream, p99); err != nil {
				return err
			}
		}
		sheet.Logf("round %d: p99 %.1f ms; during reconnects %.1f ms, on a second relay %.1f ms", round+1, p99, same.p99[round], second.p99[round])
	}
	title := fmt.Sprintf("%d events/s; %d others reconnect over %v", steadyRate, c.Others, c.Over)
	sheet.Add(title, "p99 before (ms)", "%s", harness.Spread(quiet))
	sheet.Add(title, "p99 meanwhile (ms)", "%s", harness.Spread(same.p99))
	sheet.Add(title, "meanwhile / before", "%s", harness.Spread(same.ratios))
	title = "others reconnect at that rate to a second relay"
	sheet.Add(title, "meanwhile / before", "%s", harness.Spread(second.ratios))
	sheet.Add(title, "its CPU per reconnect (ms)", "%s", harness.Spread(second.cpu))
	return nil
}

// crowd is a relay's consumers that reconnect, with figures by round.
type crowd struct {
	relay  *launched
	others *load.Client
	over   time.Duration

	p99, ratios []float64 // of the stream
	cpu         []float64 // of the relay, in milliseconds per reconnect
}

// reconnect adds a round. quiet is the stream's p99 without reconnects.
func (c *crowd) reconnect(ctx context.Context, stream *steadyStream, quiet float64) error {
	var stats load.ConnectStats
	var p99 float64
	cpu, err := harness.CPUDuring(c.relay.pid(), func() (err error) {
		var reconnecting sync.WaitGroup
		var othersErr error
		reconnecting.Go(func() { stats, othersErr = c.others.Reconnect(ctx, c.over) })
		p99, err = stream.p99(ctx, c.over)
		reconnecting.Wait()
		return errors.Join(err, othersErr)
	})
	c.p99, c.ratios = append(c.p99, p99), append(c.ratios, p99/quiet)
	c.cpu = append(c.cpu, cpu.Seconds()*1e3/float64(stats.Consumers))
	return err
}

// connectTo returns a client with WebSocket consumers of one session.
func connectTo(ctx context.Context, relay *launched, count int, session string) (*load.Client, error) {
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
