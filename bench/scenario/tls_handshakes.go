package scenario

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// steadyRate is in events per second. With 2,000 consumers it takes about a third of a core.
	steadyRate = 20
	// longRounds is the most rounds that the loads of this file have.
	longRounds = 3
)

// The names of the loads.
const (
	hangingHandshakes   = "hanging handshakes"
	noReconnects        = "no reconnects"
	reconnects          = "reconnects"
	reconnectsElsewhere = "reconnects to a second relay"
)

var (
	slowestArriving = results.Measure{Name: "slowest new client while they arrive", Unit: results.Nanos}
	slowestHanging  = results.Measure{Name: "slowest new client afterwards", Unit: results.Nanos}
	stillOpen       = results.Measure{Name: "still open at the end", Unit: results.Count}
	cpuPerReconnect = results.Measure{Name: "CPU per reconnect", Unit: results.Nanos}
)

func (c TLSCost) handshakeLoads() []runner.Load {
	servers, rounds := []server.Spec{withTLS()}, min(c.Rounds, longRounds)
	skip := func(_ string, round int) bool { return round > longRounds }
	return []runner.Load{
		{Name: hangingHandshakes, Servers: servers, Rounds: rounds, Skip: skip, Open: runner.EachRound(c.hang)},
		{Name: reconnects, Servers: servers, Rounds: rounds, Skip: skip, Keep: runner.Always, Open: c.openReconnects},
	}
}

func (c TLSCost) handshakeTables() []results.Table {
	return []results.Table{
		{Title: fmt.Sprintf("%d handshakes hang", c.Hanging), Loads: []string{hangingHandshakes}},
		{
			Title: "Latency while others reconnect",
			Note: fmt.Sprintf("The consumers get %d events a second, while %d others reconnect over %v. "+
				"Reconnects at that rate to a second relay show how much is due to sharing the cores.", steadyRate, c.Others, c.Over),
			Loads: []string{noReconnects, reconnects, reconnectsElsewhere}, Measures: []results.Measure{results.P99, cpuPerReconnect},
			Ratios: []results.Measure{results.P99}, Against: results.Key{Load: noReconnects},
		},
	}
}

// hang measures how long a new client waits for a handshake and one answer.
func (c TLSCost) hang(ctx context.Context, t *runner.Trial) error {
	var h *load.Hanging
	arriving, err := slowestProbe(t.Server, func() (err error) {
		h, err = load.Hang(t.Server.Addr, t.Server.TLS(), c.Hanging)
		return err
	})
	if h != nil {
		defer h.Close()
	}
	if err != nil {
		return err
	}
	hanging, err := slowestProbe(t.Server, func() error { return client.Pause(ctx, c.Settle) })
	if err == nil {
		t.Record(hangingHandshakes, slowestArriving.Time(arriving), slowestHanging.Time(hanging), stillOpen.Of(float64(h.Open())))
	}
	return err
}

// slowestProbe returns the longest time that a new client takes during f.
func slowestProbe(relay *server.Server, f func() error) (time.Duration, error) {
	prober := load.StartProber(relay.Addr, relay.TLS(), "/healthz", probeEvery, connectTimeout)
	err := f()
	probes := prober.Stop()
	return probes.Latency.Max(), errors.Join(err, probes.Err)
}

// openReconnects compares the live consumers' latency while the others are idle and while they
// reconnect. The others follow a session without events.
func (c TLSCost) openReconnects(ctx context.Context, t *runner.Trial) (runner.Play, error) {
	const shorter = 4 // than the main load, for the two that it is compared with
	second, err := t.Server.StartBeside(ctx, t.Spec, false)
	if err != nil {
		return nil, err
	}
	others, err := connectTo(ctx, t, t.Server, c.Others, "idle")
	if err != nil {
		return nil, err
	}
	elsewhere, err := connectTo(ctx, t, second, c.Others/shorter, "idle")
	if err != nil {
		return nil, err
	}
	live, err := connectTo(ctx, t, t.Server, c.Consumers, relaySession)
	if err != nil {
		return nil, err
	}
	stream := &steadyStream{live: live}
	return func(ctx context.Context) error {
		p99, err := stream.p99(ctx, c.Over/shorter)
		if err != nil {
			return err
		}
		t.Record(noReconnects, p99)
		p99, _, err = stream.p99Beside(ctx, others, c.Over)
		if err != nil {
			return err
		}
		t.Record(reconnects, p99)
		var count int
		cpu, err := second.CPUDuring(func() (err error) {
			p99, count, err = stream.p99Beside(ctx, elsewhere, c.Over/shorter)
			return err
		})
		if err == nil {
			t.Record(reconnectsElsewhere, p99, cpuPerReconnect.Of(float64(cpu)/float64(count)))
		}
		return err
	}, nil
}

// steadyStream publishes to a client's consumers at steadyRate.
type steadyStream struct {
	live      *load.Client
	published int
}

// p99 publishes for some time and returns the latency.
func (s *steadyStream) p99(ctx context.Context, length time.Duration) (results.Value, error) {
	events, err := newTemplate(usual, 1)
	if err != nil {
		return results.Value{}, err
	}
	l := load.Load{
		Publisher: sluiceTarget{}.publisher(events, false), Rate: steadyRate, Timeout: length + loadTimeout,
		First: s.published, Warmup: 1, Events: 2 + int(length.Seconds()*steadyRate),
	}
	s.published += l.Events
	out, err := runChecked(ctx, s.live, l)
	if err != nil {
		return results.Value{}, err
	}
	return results.P99.Time(out.Latency.Quantile(0.99)), nil
}

// p99Beside is p99 while the others reconnect. It also returns their number.
func (s *steadyStream) p99Beside(ctx context.Context, others *load.Client, length time.Duration) (results.Value, int, error) {
	var stats load.ConnectStats
	var othersErr error
	var reconnecting sync.WaitGroup
	reconnecting.Go(func() { stats, othersErr = others.Reconnect(ctx, length) })
	p99, err := s.p99(ctx, length)
	reconnecting.Wait()
	return p99, stats.Consumers, errors.Join(err, othersErr)
}
