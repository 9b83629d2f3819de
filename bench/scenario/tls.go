package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// TLSCost measures TLS in the relay: its cost beside the alternatives, and what
// handshakes do to other clients.
type TLSCost struct {
	Rounds, Consumers int
	// Settle is how long connections idle, and handshakes hang.
	Settle time.Duration

	// Hanging is the number of handshakes that never end.
	Hanging int
	// Others is the number of consumers that reconnect, evenly, within Over.
	Others int
	Over   time.Duration

	// NginxConf is the path of docs/deploy/nginx.conf.
	NginxConf string
}

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardTLSCost = TLSCost{Rounds: 15, Consumers: 2000, Settle: time.Second, Hanging: 5000, Others: 10_000, Over: 30 * time.Second}
	QuickTLSCost    = TLSCost{Rounds: 1, Consumers: 20, Settle: 100 * time.Millisecond, Hanging: 30, Others: 30, Over: 300 * time.Millisecond}
)

const (
	tlsIdle    = "idle"
	tlsSingle  = "single"
	tlsBatches = "batches"

	// roundsPerStart is how many rounds the same processes serve.
	roundsPerStart = 5
)

// withTLS returns the relay with TLS.
func withTLS() server.Spec {
	spec := sluiceSpec().Named("sluice-tls")
	spec.Title, spec.TLS = "Sluice with TLS", true
	return spec
}

// Benchmark returns the measurement.
func (c TLSCost) Benchmark() runner.Benchmark {
	ours, plain := withTLS(), sluiceSpec()
	plain.Title = "Sluice without TLS"
	others := []server.Spec{
		plain,
		{Name: "sluice+nginx", Title: "Sluice behind nginx", TLS: true, Program: server.BehindNginx(c.NginxConf), Env: plain.Env},
		{Name: bunName, Title: "Bun with TLS", TLS: true, Program: server.Bun("bun.js")},
	}
	b := runner.Benchmark{
		Layout: results.Layout{
			Name: "tls", Title: "TLS",
			Method: fmt.Sprintf("%d WebSocket consumers get events of %d bytes, over TLS 1.3 with a P-256 certificate and no resumption. "+
				"The servers take turns in each round, and restart after %d rounds. Hanging handshakes and reconnects have at most %d rounds.",
				c.Consumers, usual, roundsPerStart, longRounds),
			Tables: append([]results.Table{
				{
					Title: "Deliveries", Note: fmt.Sprintf("Events are published singly, or in batches of %d.", burst),
					Loads: []string{tlsSingle, tlsBatches}, Measures: []results.Measure{results.CPUPerDelivery, allocsPerDelivery},
				},
				{Title: "Idle consumers", Loads: []string{tlsIdle}, Measures: []results.Measure{results.MemoryPerConnection, heapPerConn}},
			}, c.handshakeTables()...),
		},
		Rounds: c.Rounds,
		// Short turns keep the machine's drift out of the ratios.
		Loads: append([]runner.Load{
			{Name: "deliveries", Servers: append([]server.Spec{ours}, others...), Keep: roundsPerStart, Open: c.openDeliveries},
		}, c.handshakeLoads()...),
	}
	for _, name := range []string{tlsSingle, tlsBatches} {
		for _, other := range others {
			b.Goals = append(b.Goals, results.Goal{
				Title: fmt.Sprintf("%s: CPU per delivery of %s against %s", name, ours.Title, other.Title), Measure: results.CPUPerDelivery,
				Of: results.Key{Load: name, Server: ours.Name}, Against: []results.Key{{Load: name, Server: other.Name}},
			})
		}
	}
	return b
}

func (c TLSCost) openDeliveries(ctx context.Context, t *runner.Trial) (runner.Play, error) {
	s, err := openSession(ctx, t, Scenario{Consumers: c.Consumers, Settle: c.Settle, Heap: true})
	if err != nil {
		return nil, err
	}
	play := func(ctx context.Context) error {
		return s.play(ctx,
			Load{Name: tlsSingle, SizeBytes: usual, Warmup: 3, Events: 16, Window: 1},
			Load{Name: tlsBatches, SizeBytes: usual, Warmup: 2 * burst, Events: 8 * burst, Window: burst, Batch: burst})
	}
	return play, s.play(ctx, Load{Name: tlsIdle, Kind: Idle})
}
