package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/server"
)

// run is one call of Run.
type run struct {
	benchmark *Benchmark
	options   *Options
	results   *results.Benchmark
	began     time.Time

	givenUp map[results.Key]bool // missing, or overloaded in the first round
	failed  error
}

// Run measures a benchmark. The results come with ErrFailed, and with the context's error as far
// as the run got. With any other error they are nil.
func Run(ctx context.Context, b Benchmark, o Options) (*results.Run, error) {
	if b.Close != nil {
		defer b.Close()
	}
	r := &run{
		benchmark: &b, options: &o, results: &results.Benchmark{Layout: b.Layout},
		began: time.Now(), givenUp: map[results.Key]bool{},
	}
	if err := r.listServers(); err != nil {
		return nil, err
	}
	last := 0
	for i := range b.Loads {
		last = max(last, r.rounds(&b.Loads[i]))
	}
	for round := 1; round <= last; round++ {
		for _, l := range inTurn(b.Loads, round) {
			r.measure(ctx, &l, round)
			if o.Save != nil {
				o.Save(r.snapshot())
			}
		}
	}
	return r.snapshot(), errors.Join(ctx.Err(), r.failed)
}

// listServers fills in the servers of the results, and checks that there is something to measure.
func (r *run) listServers() error {
	for _, l := range r.benchmark.Loads {
		for _, spec := range l.Servers {
			if !slices.ContainsFunc(r.results.Servers, func(s results.Server) bool { return s.Name == spec.Name }) {
				r.results.Servers = append(r.results.Servers, results.Server{Name: spec.Name, Title: spec.Title, Color: spec.Color})
			}
		}
	}
	if len(r.results.Servers) == 0 {
		return fmt.Errorf("%w: nothing is left to run", ErrOptions)
	}
	if r.options.Relay == "" {
		return nil
	}
	_, err := exec.LookPath(r.options.Relay)
	return err
}

func (r *run) rounds(l *Load) int {
	if l.Once {
		return 1
	}
	return cmp.Or(max(r.options.Rounds, 0), l.Rounds, r.benchmark.Rounds, 1)
}

// inTurn returns a list in the order of a round: reversed in every second one.
func inTurn[T any](list []T, round int) []T {
	list = slices.Clone(list)
	if round%2 == 0 {
		slices.Reverse(list)
	}
	return list
}

// measure measures a load's part of one round. For servers that are kept, that is all the rounds
// that they serve, or nothing if they have served this one already.
func (r *run) measure(ctx context.Context, l *Load, round int) {
	switch last := r.rounds(l); {
	case round > last:
	case l.Keep == 0:
		for _, spec := range inTurn(l.Servers, round) {
			r.serve(ctx, l, []server.Spec{spec}, round, round)
		}
	case (round-1)%l.Keep == 0:
		r.serve(ctx, l, l.Servers, round, min(last, round+l.Keep-1))
	}
}

// serve starts some servers, lets them take turns from the first round to the last, and stops them.
func (r *run) serve(ctx context.Context, l *Load, specs []server.Spec, first, last int) {
	var trials []*Trial
	for _, spec := range specs {
		t := &Trial{Spec: spec, Round: first, Options: r.options, run: r, load: l}
		skipped := first == last && t.skips(first)
		if ctx.Err() != nil || r.givenUp[t.key()] || skipped {
			continue
		}
		t.settle(ctx, t.open(ctx))
		trials = append(trials, t)
	}
	for round := first; round <= last; round++ {
		for _, t := range trials {
			t.Round = round
			if ctx.Err() == nil && t.play != nil && !t.skips(t.Round) {
				t.beginSample()
				t.settle(ctx, t.play(ctx))
			}
		}
	}
	for _, t := range trials {
		t.settle(ctx, t.close())
	}
}

// snapshot returns the results so far.
func (r *run) snapshot() *results.Run {
	own := *r.results
	own.Samples = slices.Clone(own.Samples)
	out := &results.Run{
		Format: results.Format, Suite: results.Full, Revision: r.options.Revision,
		Started: r.began.UTC().Truncate(time.Second), Took: time.Since(r.began).Round(time.Second),
		Machine: results.Describe(), Distance: r.options.Distance.String(), Benchmarks: []*results.Benchmark{&own},
	}
	if r.options.Quick {
		out.Suite = results.Quick
	}
	if r.benchmark.Finish != nil {
		r.benchmark.Finish(out, &own)
	}
	return out
}
