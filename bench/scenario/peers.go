package scenario

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// PeerComparison sends one stream to identical consumers of the relay, Bun,
// Centrifugo and NATS.
type PeerComparison struct {
	Rounds int
	// Shrink divides the numbers of consumers.
	Shrink int
	// Length is about how long each load takes.
	Length time.Duration
	// Base is the path of a second build of the relay, or "".
	Base string
}

// The sizes of a full comparison and of a smoke test.
var (
	StandardPeerComparison = PeerComparison{Rounds: 3, Shrink: 1, Length: 3 * time.Second}
	QuickPeerComparison    = PeerComparison{Rounds: 1, Shrink: 500, Length: 200 * time.Millisecond}
)

const (
	// oneLoop ends the name of a relay with as many threads as Bun.
	oneLoop  = "-1"
	baseName = "base"

	// maxBehind is the Load.MaxBehind of the paced loads.
	maxBehind = 2 * time.Second
)

// servers returns all that can be compared.
func (c PeerComparison) servers() []server.Spec {
	specs := []server.Spec{sluiceSpec().Named(sluice), sluiceSpec("SLUICE_LOOPS=1").Named(sluice + oneLoop)}
	if c.Base != "" {
		for i, name := range []string{baseName, baseName + oneLoop} {
			base := specs[i].Named(name)
			base.Program = server.Relay(c.Base)
			specs = append(specs, base)
		}
	}
	return append(specs,
		server.Spec{Name: bunName, Program: server.Bun("bun.js")},
		server.Spec{Name: centrifugoName, Program: server.Centrifugo("centrifugo.json")},
		server.Spec{Name: natsName, Program: server.NATS("nats.conf")})
}

// scenarios returns the loads. The last load of each scenario is reported, under
// the scenario's name.
func (c PeerComparison) scenarios() []Scenario {
	row := func(name string, consumers int, title string, loads ...Load) Scenario {
		consumers /= c.Shrink
		last := &loads[len(loads)-1]
		last.Name, last.Title = name, fmt.Sprintf("%d consumers, %s", consumers, title)
		return Scenario{Name: name, Consumers: consumers, Loads: loads}
	}
	paced := func(consumers, rate int) Scenario {
		events := int(float64(rate) * c.Length.Seconds())
		return row(fmt.Sprintf("%dk-at-%d", consumers/1000, rate), consumers, fmt.Sprint(rate, " events a second"),
			Load{SizeBytes: usual, Events: events, Warmup: events / 10, Rate: float64(rate), MaxBehind: maxBehind})
	}
	idle := row("10k-idle", 10_000, "idle", Load{Kind: Idle})
	idle.Settle = c.Length
	return []Scenario{
		row("10k-batches", 10_000, fmt.Sprint("saturating in batches of ", burst),
			Load{SizeBytes: usual, Events: burst, Window: burst, Batch: burst},
			Load{SizeBytes: usual, Events: burst, Window: burst, Batch: burst, Lasts: c.Length}),
		paced(1000, 50), paced(1000, 1000), paced(10_000, 100), idle,
	}
}

// Benchmark returns the comparison of the selected loads and servers.
func (c PeerComparison) Benchmark(selection Selection) (runner.Benchmark, error) {
	b := runner.Benchmark{Rounds: c.Rounds, Layout: results.Layout{
		Name: "peers", Title: "Sluice and its peers",
		Method: fmt.Sprintf("WebSocket consumers follow one stream of uncompressed events of %d bytes, without a delay. "+
			"A name that ends in `%s` has `SLUICE_LOOPS=1`. An overloaded server ends a load of %v more than %v late.",
			usual, oneLoop, c.Length, maxBehind),
	}}
	specs := c.servers()
	var known []string
	for _, spec := range specs {
		known = append(known, spec.Name)
	}
	for _, name := range selection.Targets {
		if !slices.Contains(known, name) {
			return b, fmt.Errorf("%w: %q is not one of %s", runner.ErrOptions, name, strings.Join(known, ", "))
		}
	}
	specs = slices.DeleteFunc(specs, func(spec server.Spec) bool { return !selection.hasTarget(spec.Name) })
	scenarios, err := selection.scenarios(c.scenarios())
	if err != nil {
		return b, err
	}
	if len(scenarios) == 0 {
		return b, fmt.Errorf("%w: nothing to run: see sluicebench peers --help", runner.ErrOptions)
	}
	for _, s := range scenarios {
		l, last := s.on(nil, specs...), s.Loads[len(s.Loads)-1]
		measures := []results.Measure{results.CPUPerDelivery, results.P99}
		switch {
		case last.Kind == Idle:
			l.Once = true
			measures = []results.Measure{results.MemoryPerConnection}
		case last.Rate == 0:
			measures = slices.Insert(measures, 0, results.DeliveriesPerSecond)
		}
		b.Loads = append(b.Loads, l)
		b.Tables = append(b.Tables, results.Table{
			Title: last.Title, Loads: []string{s.Name}, Measures: measures, Ratios: measures, Against: results.Key{Server: bunName},
		})
	}
	if c.Base != "" && (selection.hasTarget(baseName) || selection.hasTarget(baseName+oneLoop)) {
		_, err = exec.LookPath(c.Base)
	}
	return b, err
}
