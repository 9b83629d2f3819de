package scenario

import (
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Benchmark returns the selected scenarios of the Suite, against the relay and the floors.
func Benchmark(selection Selection, o *runner.Options) (runner.Benchmark, error) {
	return benchmarkOf(Suite(), selection, o, new([]Result))
}

// benchmarkOf returns a benchmark that collects its results in all.
func benchmarkOf(suite []Scenario, selection Selection, o *runner.Options, all *[]Result) (b runner.Benchmark, err error) {
	suite, err = selection.scenarios(suite)
	if err != nil {
		return b, err
	}
	needsRivals := false
	for _, s := range suite {
		if o.Quick && !s.Quick && len(selection.Only) == 0 {
			continue
		}
		if o.Quick {
			s = s.smaller()
		}
		var specs []server.Spec
		for _, name := range s.Targets {
			switch {
			case !selection.hasTarget(name):
			case name == sluice:
				specs = append(specs, sluiceSpec(s.Env...))
			case o.Rivals != "":
				specs = append(specs, server.Spec{Name: name, Program: server.Rival(name)})
				needsRivals = true
			}
		}
		if len(specs) > 0 {
			b.Loads = append(b.Loads, s.on(func(r Result) { *all = append(*all, r) }, specs...))
		}
	}
	if len(b.Loads) == 0 {
		return b, fmt.Errorf("%w: nothing to run: run sluicebench list to see the scenarios", runner.ErrOptions)
	}
	b.Finish = func(_ *results.Run, own *results.Benchmark) {
		*all = withSkipped(*all, suite, own.Samples)
		own.Layout, own.Servers = suiteLayout(*all), suiteServers()
	}
	if needsRivals {
		_, err = exec.LookPath(o.Rivals)
	}
	return b, err
}

// smaller scales a scenario down for the smoke test.
func (s Scenario) smaller() Scenario {
	s.Rounds, s.Settle = 1, min(s.Settle, 200*time.Millisecond)
	s.Loads = slices.Clone(s.Loads)
	for i := range s.Loads {
		l := &s.Loads[i]
		l.Events, l.Warmup = (l.Events+3)/4, (l.Warmup+3)/4
	}
	return s
}

// withSkipped adds a result for each load that the failure of its scenario has left without one.
func withSkipped(measured []Result, suite []Scenario, samples []results.Sample) []Result {
	all := slices.Clone(measured)
	for _, failure := range samples {
		i := slices.IndexFunc(suite, func(s Scenario) bool { return s.Name == failure.Load })
		if failure.Note == "" || i < 0 {
			continue
		}
		for _, l := range suite[i].Loads {
			has := func(r Result) bool {
				return r.Scenario == l.Name && r.Target == failure.Server && r.Round == failure.Round
			}
			if l.Name != "" && !slices.ContainsFunc(all, has) {
				res := suite[i].result(l, failure.Server, failure.Round)
				res.Skipped, res.Note = true, failure.Note
				all = append(all, res)
			}
		}
	}
	return all
}
