package fleetload

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/runner"
)

const (
	// fanOutLabel is the manual's name for the form Deployed.
	fanOutLabel = "fan-out"
	// usualLabel stands for the parts that run if none is selected.
	usualLabel = "usual"
)

// Fleet has the sizes of the benchmark "fleet".
type Fleet struct {
	Client []string // the command that runs Client

	Consumers int
	Large     int // the most consumers of the part "large"
	Clients   int // processes; 0 derives it from the cores and descriptors
	Rounds    int
	Step      time.Duration // how long each rate is published

	// Budget is how long the first round's search may take before it settles for a
	// rough result; 0 is no bound.
	Budget time.Duration

	// Rates, if any, replace the search.
	Rates []float64
	// Overload takes the last of Rates for the highest rate, and adds the overload
	// that follows every search of the teams and the streams.
	Overload bool

	// Only selects parts: servers, forms, "usual", "variants", "large", or patterns
	// (path.Match) of SERVER-FORM. None means "usual": the deployed forms without bun-deflate
	// and the variants, and "large".
	Only []string

	// ClientProfiles is a directory for the client's CPU profiles, "" for none.
	ClientProfiles string
}

// The full run, and a smoke test with meaningless figures.
var (
	Standard = Fleet{Consumers: StandardConsumers, Large: maxLarge, Rounds: 3, Step: 2500 * time.Millisecond, Budget: 20 * time.Second}
	Quick    = Fleet{Consumers: MinConsumers, Large: 2 * MinConsumers, Clients: 2, Rounds: 1, Step: 300 * time.Millisecond, Rates: []float64{commonRate}, Overload: true}
)

func (f *Fleet) warmUpLength() time.Duration { return min(f.Step, time.Second) }

// fixedStep is the length of a step at one of a form's fixed rates.
func (f *Fleet) fixedStep() time.Duration { return f.Step * 3 / 2 }

// budget is less after the first round, since later searches begin near their result. It is
// the same for all servers, because a rough result errs on the low side.
func (f *Fleet) budget(round int) time.Duration {
	if round > 1 {
		return f.Budget / 2
	}
	return f.Budget
}

// longStep is the length of an overload, and of the step of Large.
func (f *Fleet) longStep() time.Duration { return 2 * f.Step }

// usualRate is the rate of the step of Large.
func (f *Fleet) usualRate() float64 {
	if len(f.Rates) > 0 {
		return f.Rates[0]
	}
	return commonRate
}

// check returns runner.ErrOptions for a size, step or rate that cannot be measured.
func (f *Fleet) check() error {
	switch {
	case f.Consumers < MinConsumers:
		return fmt.Errorf("%w: there must be at least %d consumers, not %d", runner.ErrOptions, MinConsumers, f.Consumers)
	case f.Step < 100*time.Millisecond || f.Step > time.Hour:
		return fmt.Errorf("%w: a step must take 100ms to 1h, not %v", runner.ErrOptions, f.Step)
	case slices.ContainsFunc(f.Rates, func(r float64) bool { return !(r >= 1 && r*f.Step.Seconds() <= maxEvents) }):
		return fmt.Errorf("%w: a rate must be at least 1 event a second, and at most %d a step", runner.ErrOptions, maxEvents)
	}
	return nil
}

// Benchmark returns the selected parts of "fleet".
func (f Fleet) Benchmark() (runner.Benchmark, error) { return f.benchmarkInto(&Results{}) }

// benchmarkInto returns a benchmark that records its steps in r.
func (f Fleet) benchmarkInto(r *Results) (b runner.Benchmark, err error) {
	selected, err := f.plan()
	if err != nil {
		return b, err
	}
	shape, connections := shapeOf(f.Consumers), 0
	for _, s := range selected {
		connections = max(connections, s.shape.connections())
	}
	f.Clients, err = readLimits().fit(connections, f.Clients)
	if err != nil {
		return b, err
	}
	*r = Results{Shape: shape, Streams: streamsOf(f.Consumers), Clients: f.Clients, Step: f.Step}
	b = runner.Benchmark{Layout: r.layout(), Rounds: f.Rounds, Finish: r.finish}
	for _, s := range selected {
		if s.large {
			s.shape = shapeOf(readLimits().mostConsumers(f.Large, f.Clients))
			r.Large.Shape = s.shape
		}
		// The parts of one form follow each other, and are the servers of one load.
		if len(b.Loads) == 0 || b.Loads[len(b.Loads)-1].Name != s.title() {
			b.Loads = append(b.Loads, runner.Load{Name: s.title(), Once: s.large, Open: runner.EachRound(r.playing(s))})
		}
		l := &b.Loads[len(b.Loads)-1]
		l.Servers = append(l.Servers, s.spec())
	}
	return b, nil
}

// playing returns what measures a round of any server under the load of a setup.
func (r *Results) playing(like setup) func(context.Context, *runner.Trial) error {
	return func(ctx context.Context, t *runner.Trial) (err error) {
		s := &stage{setup: like, trial: t}
		s.contestant = s.form.contestant(t.Spec.Name)
		c := &Curve{Server: t.Spec.Name, Form: s.form, Round: t.Round}
		curves := &r.Curves
		if s.large {
			curves = &r.Large.Curves
			err = s.fixed(ctx, c, s.options.longStep(), []float64{s.options.usualRate()})
		} else {
			err = s.measure(ctx, c, r.curve(c.Server, c.Form))
		}
		if ctx.Err() == nil {
			*curves = append(*curves, c)
		}
		return err
	}
}

// plan checks the options and returns the parts that they select. Large has no shape yet.
func (f *Fleet) plan() (selected []setup, err error) {
	if err := f.check(); err != nil {
		return nil, err
	}
	used := map[string]bool{}
	wants := func(usual bool, names ...string) bool {
		wanted := usual && len(f.Only) == 0
		if usual {
			names = append(names, usualLabel)
		}
		for _, pattern := range f.Only {
			for _, name := range names {
				if ok, _ := path.Match(pattern, name); ok {
					wanted, used[pattern] = true, true
				}
			}
		}
		return wanted
	}
	for _, form := range forms {
		for _, each := range form.servers() {
			s := setup{options: f, contestant: &each, form: form, shape: form.shape(f.Consumers)}
			names := []string{s.label(), each.name, string(form)}
			if form == Deployed && slices.Contains(f.Only, fanOutLabel) { // no pattern matches it
				names = append(names, fanOutLabel)
			}
			if each.isVariant {
				names = append(names, variantsLabel)
			}
			if wants(form.isDeployed() && !each.onRequest, names...) {
				selected = append(selected, s)
			}
		}
	}
	for _, name := range largeServers {
		s := setup{options: f, contestant: Deployed.contestant(name), form: Deployed, large: true}
		if wants(true, s.label(), largeLabel) {
			selected = append(selected, s)
		}
	}
	var names []string
	for _, s := range slices.Concat(deployedServers, plainServers) {
		if !slices.Contains(names, s.name) {
			names = append(names, s.name)
		}
	}
	for _, pattern := range f.Only {
		if !used[pattern] {
			return nil, fmt.Errorf("%w: no part matches %q: name usual, variants, fan-out, streams, distant, large, plain, tls, or one of %s, alone or as SERVER-FORM",
				runner.ErrOptions, pattern, strings.Join(names, ", "))
		}
	}
	return selected, nil
}
