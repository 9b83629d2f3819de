package firehoseload

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/sluice-relay/sluice/bench/harness"
)

// Options sets the size of each load.
type Options struct {
	Rounds     int // each Fan has its own count
	Fans       []Fan
	Healthy    int   // consumers that keep reading
	Stalled    int   // consumers that never read
	BoundBytes int64 // FIREHOSE_REPLAY_BYTES for that load
	Upstream   int   // frames from the upstream host
}

// Standard is the full suite. Quick is a smoke test with meaningless figures.
var (
	Standard = Options{
		Rounds: 3, Fans: []Fan{{1000, 15, 100, 20, true}, {10_000, 7, 40, 8, false}},
		Healthy: 100, Stalled: 1000, BoundBytes: 16 << 20, Upstream: 200_000,
	}
	Quick = Options{
		Rounds: 1, Fans: []Fan{{200, 2, 50, 5, true}},
		Healthy: 10, Stalled: 50, BoundBytes: 2 << 20, Upstream: 5000,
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
	p      Program
	o      Options
	sample sample
}

// Run runs the suite, writes a Markdown report to out and logs each step to
// progress.
func Run(ctx context.Context, p Program, o Options, out, progress io.Writer) error {
	sample, err := newSample()
	if err != nil {
		return err
	}
	s := &suite{p: p, o: o, sample: sample, Sheet: harness.Sheet{Progress: progress}}
	for _, f := range o.Fans {
		if err := s.fanOut(ctx, f); err != nil {
			return err
		}
	}
	for _, step := range []func(context.Context) error{s.stalls, s.upstreams} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return s.WriteReport(out, "The firehose", fmt.Sprintf(
		"Medians of %d rounds unless noted. Ratios are computed within each round; client, relay and source share the\nmachine.", o.Rounds))
}
