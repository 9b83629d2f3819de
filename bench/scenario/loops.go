package scenario

import (
	"fmt"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// LoopCost measures how the CPU time of an event grows with the number of loops.
type LoopCost struct{ Rounds, Consumers int }

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardLoopCost = LoopCost{Rounds: 3, Consumers: 5000}
	QuickLoopCost    = LoopCost{Rounds: 1, Consumers: 100}
)

// Benchmark returns the measurement.
func (c LoopCost) Benchmark() runner.Benchmark {
	n := c.Consumers
	own := Scenario{Name: "own session", Consumers: n, Filters: n, Loads: []Load{
		{SizeBytes: usual, Events: n, Window: burst, Batch: burst}, // creates the sessions
		{Name: "own session", SizeBytes: usual, Events: 2 * n, Window: 1},
	}}
	all := Scenario{Name: "fan-out to all", Consumers: n, Loads: []Load{
		{Name: "fan-out to all", SizeBytes: usual, Events: 20, Warmup: 3, Window: 1},
	}}
	posts := Scenario{Name: "ingest"}
	for _, conns := range []int{1, 4, 16} {
		posts.Loads = append(posts.Loads, Load{
			Name: fmt.Sprint("ingest, publishers: ", conns), Kind: Ingest,
			SizeBytes: usual, Events: 16 * n, Warmup: 8 * n, Lines: 100, Conns: conns,
		})
	}
	loops := func(count int) server.Spec {
		return sluiceSpec(fmt.Sprint("SLUICE_LOOPS=", count)).Named(fmt.Sprint(count, " loops"))
	}
	cpu := []results.Measure{results.CPUPerEvent}
	return runner.Benchmark{
		Layout: results.Layout{
			Name: "loops", Title: "Cost by number of loops",
			Method: fmt.Sprintf("%d WebSocket consumers have one event in flight. Ingest has no consumers, and 100 events in a request.", n),
			Tables: []results.Table{{Measures: cpu, Ratios: cpu, Against: results.Key{Server: loops(2).Name}}},
		},
		Rounds: c.Rounds,
		Loads:  []runner.Load{own.on(nil, loops(2), loops(64)), all.on(nil, loops(2), loops(64)), posts.on(nil, loops(2), loops(16))},
	}
}
