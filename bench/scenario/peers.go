package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/report"
)

// PeerComparison measures the relay beside Bun, Centrifugo and NATS.
type PeerComparison struct {
	Rounds, Consumers int
	// Length is how long the connections idle, and about how long each load takes.
	Length time.Duration
}

// The sizes of a full comparison and of a smoke test.
var (
	StandardPeerComparison = PeerComparison{Rounds: 3, Consumers: 10_000, Length: 3 * time.Second}
	QuickPeerComparison    = PeerComparison{Rounds: 1, Consumers: 20, Length: 200 * time.Millisecond}
)

const (
	peerPaced      = "paced"
	peerSaturating = "saturating"
	peerRate       = 5 // events per second; low, so that every server can keep up
)

// peerFigures are the rows of the report.
var peerFigures = []struct {
	load, title string
	value       func(*report.Result) float64
}{
	{peerSaturating, "saturating, million deliveries/s", func(r *report.Result) float64 { return r.PerSecond() / 1e6 }},
	{peerSaturating, "saturating, CPU per delivery (us)", func(r *report.Result) float64 { return r.CPUPerDelivery() / 1e3 }},
	{peerPaced, "paced, CPU per delivery (us)", func(r *report.Result) float64 { return r.CPUPerDelivery() / 1e3 }},
	{peerPaced, "paced, p99 latency (ms)", func(r *report.Result) float64 { return r.Latency.P99.Seconds() * 1e3 }},
	{peerPaced, "idle, memory per connection (KB)", func(r *report.Result) float64 { return *r.IdleBytesPerConn / 1e3 }},
}

// WithRounds returns a copy that runs n rounds.
func (c PeerComparison) WithRounds(n int) PeerComparison {
	c.Rounds = n
	return c
}

// Run writes the comparison to out as Markdown. A peer that is missing or fails
// gets a note instead of figures. If the relay fails, Run returns ErrFailed.
func (c PeerComparison) Run(ctx context.Context, o Options, out io.Writer) error {
	s := Scenario{
		Name: "peers", Consumers: c.Consumers, Rounds: c.Rounds, Settle: c.Length,
		Targets: append([]string{sluice}, slices.Sorted(maps.Keys(peers))...),
		Loads: []Load{
			{Name: peerPaced, SizeBytes: usual, Events: int(peerRate * c.Length.Seconds()), Warmup: 2, Rate: peerRate},
			{Name: "warm-up", SizeBytes: usual, Events: burst, Window: burst, Batch: burst},
			{Name: peerSaturating, SizeBytes: usual, Events: burst, Window: burst, Batch: burst, Lasts: c.Length},
		},
	}
	results, err := run(ctx, o, []Scenario{s})
	if err != nil {
		return err
	}
	return c.write(out, s.Targets, results)
}

func (c PeerComparison) write(out io.Writer, targets []string, results []report.Result) (failed error) {
	sheet := harness.Sheet{Progress: io.Discard}
	for _, f := range peerFigures {
		values := map[string][]float64{}
		for i := range results {
			if r := &results[i]; r.Scenario == f.load && !r.Skipped && r.Wrong() == 0 {
				values[r.Target] = append(values[r.Target], f.value(r))
			}
		}
		for _, target := range targets {
			sheet.Add(f.title, target, "%s", harness.Spread(values[target]))
		}
	}
	for i := range results {
		switch r := &results[i]; {
		case r.Skipped && r.Scenario == peerSaturating: // the last load
			sheet.Add("left out", r.Target, "round %d: %q", r.Round, r.Note)
		case r.Wrong() > 0 && r.Target == sluice:
			failed = fmt.Errorf("%w: %s: %d wrong deliveries", ErrFailed, r.Scenario, r.Wrong())
		case r.Wrong() > 0:
			sheet.Add("left out", r.Target, "round %d, %s: %d wrong deliveries", r.Round, r.Scenario, r.Wrong())
		}
	}
	return errors.Join(failed, sheet.WriteReport(out, "Sluice and its peers", fmt.Sprintf(
		"%d WebSocket consumers, uncompressed events of %d bytes, paced at %d events/s or saturating in batches of %d. "+
			"Values are the median and range of the rounds (%d).", c.Consumers, usual, peerRate, burst, c.Rounds)))
}
