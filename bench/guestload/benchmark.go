package guestload

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// maxGrowth is how much more each connection or delivery may cost than at the
// previous size.
const maxGrowth = 1.5

const method = `Linux %s under QEMU's software emulation, with one Westmere CPU.
The relay and its clients share that CPU and meet on real sockets, on the guest's loopback.

The relay has the preset large-node, %d loops, a delay of %v and a SQLite history, whose
files are in memory. %d fleets have a token and %d agents each. Of 100 WebSocket consumers,
50 follow an agent, 25 a silent session of their own, 24 their fleet's questions and one its
every event. None offers compression. At each size the agents publish %d events at %d a
second, and then two questions in each fleet. Each delivery is checked.
TLS is 1.3 with an ECDSA certificate, and P-256 as the cheapest key exchange.

Costs are the relay's instructions, those in the kernel included. They are not times: a cache
miss costs nothing here. Set-up includes the pings to earlier consumers meanwhile.
Memory is what the consumers and events add to a relay that has only its agents.`

var (
	resident      = results.Measure{Name: "resident memory, each", Unit: results.Bytes}
	peak          = results.Measure{Name: "its peak, each", Unit: results.Bytes}
	heap          = results.Measure{Name: "live heap, each", Unit: results.Bytes}
	slab          = results.Measure{Name: "kernel's slab, each end", Unit: results.Bytes}
	setUp         = results.Measure{Name: "set-up, each", Unit: results.Count}
	flowCost      = results.Measure{Name: "steady flow, each delivery", Unit: results.Count}
	questionCost  = results.Measure{Name: "questions, each delivery", Unit: results.Count}
	metricsPage   = results.Measure{Name: "/metrics, each", Unit: results.Count}
	consumersPage = results.Measure{Name: "/consumers, each", Unit: results.Count}
	shutdown      = results.Measure{Name: "shutdown, each", Unit: results.Count}
	delivered     = results.Measure{Name: "deliveries, none lost", Unit: results.Count}

	shown = []results.Measure{resident, peak, heap, slab, setUp, flowCost, questionCost, metricsPage, consumersPage, shutdown, delivered}
	// linear are those that must not grow with the size.
	linear = []results.Measure{heap, setUp, flowCost, questionCost, metricsPage, consumersPage}
)

// Benchmark boots a guest for each form that has sizes. A guest may run for hours, so save gets
// the results after each size.
func (m Machine) Benchmark(forms []Form, save func(*results.Benchmark) error) runner.Benchmark {
	kernel := strings.TrimPrefix(filepath.Base(m.Kernel), "vmlinuz-")
	b := runner.Benchmark{Layout: results.Layout{
		Name: "guest", Title: "A large node in a guest",
		Method: fmt.Sprintf(method, kernel, loops, delay, fleets, agentsPerFleet, flowEvents, flowRate),
	}}
	for _, f := range forms {
		b.Tables = append(b.Tables, results.Table{Title: "Consumers " + f.name(), Loads: []string{"* " + f.name()}, Measures: shown})
		b.Loads = append(b.Loads, runner.Load{
			Name: f.name(), Servers: []server.Spec{{Name: "guest"}},
			Skip: func(string, int) bool { return len(f.Sizes) == 0 },
			Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
				err := m.boot(ctx, t, f, func(s step) error {
					t.RecordQuietly(f.load(s.Consumers), s.Values...)
					return save(t.Results())
				})
				return errors.Join(err, checkGrowth(t, f))
			}),
		})
	}
	return b
}

// checkGrowth names each cost that has grown faster than linearly in this round.
func checkGrowth(t *runner.Trial, f Form) (err error) {
	for i := 1; i < len(f.Sizes); i++ {
		small, large := f.Sizes[i-1], f.Sizes[i]
		for _, m := range linear {
			at := func(size int) results.Series {
				return t.Results().Series(results.Key{Load: f.load(size), Server: t.Spec.Name}, m)
			}
			if ratio := at(large).Over(at(small))[t.Round]; ratio > maxGrowth {
				err = errors.Join(err, fmt.Errorf("%s: %.1f times as much at %d consumers as at %d", m.Name, ratio, large, small))
			}
		}
	}
	return err
}
