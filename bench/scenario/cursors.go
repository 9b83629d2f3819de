package scenario

import (
	"context"
	"fmt"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/restartload"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// CursorCost compares fan-out to consumers with and without cursors.
type CursorCost struct{ Rounds, Consumers int }

// The full measurement, and a smoke test with meaningless CPU figures.
var (
	StandardCursorCost = CursorCost{Rounds: 41, Consumers: 1000}
	QuickCursorCost    = CursorCost{Rounds: 1, Consumers: 4}
)

// Benchmark returns the benchmark "cursors".
func (c CursorCost) Benchmark() runner.Benchmark {
	b := runner.Benchmark{Rounds: c.Rounds, Layout: results.Layout{
		Name: "cursors", Title: "Cost of cursors",
		Method: fmt.Sprintf("Three relays with a history take turns to deliver the same events of the demo to %d consumers.\n"+
			"The control is a second relay without cursors, and shows the noise.", c.Consumers),
		Tables: []results.Table{{Ratios: audienceMeasures, Against: results.Key{Server: "plain"}}},
	}}
	for _, kind := range []load.Kind{load.WebSocket, load.SSE} {
		for _, compress := range []string{"off", "auto"} {
			b.Loads = append(b.Loads, c.load(kind, compress, 1), c.load(kind, compress, burstEvents))
		}
	}
	return b
}

func (c CursorCost) load(kind load.Kind, compress string, events int) runner.Load {
	name := fmt.Sprintf("%v, compression %s, %d at a time", kind, compress, events)
	relay := server.Sluice(historySize, restartload.NoSync, "SLUICE_COMPRESS="+compress)
	return runner.Load{
		Name: name, Servers: []server.Spec{relay.Named("plain"), relay.Named("cursor"), relay.Named("control")},
		Keep: runner.Always, WarmUp: 1,
		Open: func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
			a := &audience{kind: kind}
			if t.Spec.Name == "cursor" {
				a.cursor = "now"
			}
			if err := a.open(ctx, t); err != nil {
				return nil, err
			}
			_, err := a.grow(c.Consumers)
			return a.play(t, name, minBursts, events), err
		},
	}
}
