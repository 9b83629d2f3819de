package aepwsload

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
)

// Options sets the size of each load.
type Options struct {
	Rounds int // each Fan has its own count
	Fans   []Fan
	Flood  Flood
	Beats  Beats
	Replay Replay
}

// Standard is the full suite. Quick is a smoke test with meaningless figures.
var (
	Standard = Options{
		Rounds: 3, Fans: []Fan{{1000, 7, 60, 20, 100, 100}, {10_000, 5, 25, 5, 40, 100}},
		Flood:  Flood{32, 64, 5 * time.Second},
		Beats:  Beats{10_000, 30 * time.Second, 3},
		Replay: Replay{100_000, 100, 200, 6 * time.Second},
	}
	Quick = Options{
		Rounds: 1, Fans: []Fan{{100, 1, 20, 3, 5, 5}},
		Flood:  Flood{4, 16, 300 * time.Millisecond},
		Beats:  Beats{100, time.Second, 2},
		Replay: Replay{2000, 5, 100, 300 * time.Millisecond},
	}
)

// WithRounds returns a copy of o that runs every load n times.
func (o Options) WithRounds(n int) Options {
	o.Rounds, o.Fans = n, slices.Clone(o.Fans)
	for i := range o.Fans {
		o.Fans[i].Rounds = n
	}
	return o
}

// suite is one run. Owned by one goroutine.
type suite struct {
	harness.Sheet
	p Program
	o Options
}

// Run runs the suite, writes a Markdown report to out and logs each step to
// progress.
func Run(ctx context.Context, p Program, o Options, out, progress io.Writer) error {
	s := &suite{p: p, o: o, Sheet: harness.Sheet{Progress: progress}}
	for _, f := range o.Fans {
		if err := s.fanOut(ctx, f); err != nil {
			return err
		}
	}
	for _, step := range []func(context.Context) error{s.floods, s.replays, s.beats} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return s.WriteReport(out, "The aep-0.1 binding", fmt.Sprintf(
		"Medians of %d rounds unless noted. Ratios are computed within each round; client and relay share the\nmachine.", o.Rounds))
}
