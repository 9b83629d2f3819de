package nodeload

import (
	"context"
	"fmt"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// The numbers of consumers of a full run, and of a smoke test.
var (
	Standard = []int{10_000, 100_000, 1_000_000}
	Quick    = []int{sizeStep}
)

const (
	// sizeStep is the least number of consumers that has the fleet's proportions.
	sizeStep = 200
	maxSize  = 10_000_000
)

const method = `The sockets are simulated: there are no system calls, no kernel memory and no reactor. One loop
serves all consumers, over WebSocket with a delay of 250 ms: 60 % follow a session,
38 % a team, 1.5 % all questions and 0.5 % everything. All times are CPU time.`

var (
	heapEach      = results.Measure{Name: "heap per consumer", Unit: results.Bytes}
	idleLoop      = results.Measure{Name: "heartbeats, timers and samples, each second", Unit: results.Nanos}
	idleCollector = results.Measure{Name: "garbage collection, each second", Unit: results.Nanos}
)

func totalOf(phase string) results.Measure { return results.Measure{Name: phase, Unit: results.Nanos} }

func longestOf(phase string) results.Measure { return totalOf("longest turn: " + phase) }

// Benchmark measures a node with each number of consumers.
func Benchmark(sizes []int) (runner.Benchmark, error) {
	var totals, turns []results.Measure
	for _, p := range phases {
		totals, turns = append(totals, totalOf(p.name)), append(turns, longestOf(p.name))
	}
	b := runner.Benchmark{Layout: results.Layout{
		Name: "node", Title: "A large node (simulated)", Method: method,
		Tables: []results.Table{
			{Title: "An idle node", Note: "10 ms each second is 1 % of a core.", Measures: []results.Measure{heapEach, idleLoop, idleCollector}},
			{Title: "The total time of each step", Measures: totals},
			{Title: "The longest turn of each step", Measures: turns},
		},
	}}
	for _, consumers := range sizes {
		if consumers <= 0 || consumers%sizeStep != 0 || consumers > maxSize {
			return b, fmt.Errorf("%w: %d is not a multiple of %d from %[3]d to %d", runner.ErrOptions, consumers, sizeStep, maxSize)
		}
		name := fmt.Sprint(consumers, " consumers")
		b.Loads = append(b.Loads, runner.Load{
			Name: name, Servers: []server.Spec{{Name: "simulated"}},
			Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
				t.Logf("starting %s", name)
				values, err := measure(ctx, consumers)
				if err == nil {
					t.RecordQuietly(name, values...)
				}
				return err
			}),
		})
	}
	return b, nil
}
