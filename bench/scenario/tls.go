package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/report"
)

// TLSCost measures TLS in the relay: its cost beside the alternatives, and what
// handshakes do to other clients.
type TLSCost struct {
	Rounds, Consumers int
	// Settle is how long connections idle, and handshakes hang.
	Settle time.Duration

	// Hanging is the number of handshakes that never end.
	Hanging int
	// Others is the number of consumers that reconnect, evenly, within Over.
	Others int
	Over   time.Duration
}

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardTLSCost = TLSCost{Rounds: 15, Consumers: 2000, Settle: time.Second, Hanging: 5000, Others: 10_000, Over: 30 * time.Second}
	QuickTLSCost    = TLSCost{Rounds: 1, Consumers: 20, Settle: 100 * time.Millisecond, Hanging: 30, Others: 30, Over: 300 * time.Millisecond}
)

// WithRounds returns a copy that runs n rounds.
func (c TLSCost) WithRounds(n int) TLSCost {
	c.Rounds = n
	return c
}

const (
	tlsIdle    = "idle"
	tlsSingle  = "single"
	tlsBatches = "batches"

	// roundsPerStart is how many rounds the same processes serve.
	roundsPerStart = 5
)

// tlsSide is a target with TLS or without, and what was measured of it.
type tlsSide struct {
	title, target string
	tls           bool

	results []report.Result
	missing error
}

// Run writes a Markdown report to out and logs each step to progress. A missing
// Bun or nginx gets a note instead of figures.
func (c TLSCost) Run(ctx context.Context, o Options, out, progress io.Writer) error {
	sheet := &harness.Sheet{Progress: progress}
	sides := []*tlsSide{
		{title: "Sluice with TLS", target: sluice, tls: true},
		{title: "Sluice without TLS", target: sluice},
		{title: "Sluice behind nginx", target: behindNginx, tls: true},
		{title: "Bun with TLS", target: "bun", tls: true},
	}
	for first := 0; first < c.Rounds; first += roundsPerStart {
		if err := c.compare(ctx, &o, sides, first, sheet); err != nil {
			return err
		}
	}
	addTLSCosts(sheet, sides)
	if err := c.hang(ctx, &o, sheet); err != nil {
		return fmt.Errorf("hanging handshakes: %w", err)
	}
	if err := c.reconnect(ctx, &o, sheet); err != nil {
		return fmt.Errorf("reconnects: %w", err)
	}
	return sheet.WriteReport(out, "TLS", fmt.Sprintf(
		"%d WebSocket consumers, events of %d bytes, TLS 1.3 with a P-256 certificate, no resumption.\n"+
			"Values are the median and range of %d rounds, or of %d for hanging handshakes and reconnects.\n"+
			"The servers take turns in each round, and restart every %d. Client and servers share the machine.",
		c.Consumers, usual, c.Rounds, c.longRounds(), roundsPerStart))
}

// compare starts every setup and lets them take turns for some rounds, beginning
// with the given one. Short turns keep the machine's drift out of the ratios.
func (c TLSCost) compare(ctx context.Context, o *Options, sides []*tlsSide, first int, sheet *harness.Sheet) error {
	runners := map[*tlsSide]*stepRunner{}
	for _, side := range sides {
		s := Scenario{TLS: side.tls, Consumers: c.Consumers, Settle: c.Settle, Heap: true}
		r := &stepRunner{o: o, step: step{s: s, target: side.target}}
		if err := r.open(ctx); errors.Is(err, ErrUnavailable) && side.target != sluice {
			side.missing = err
			continue
		} else if err != nil {
			return fmt.Errorf("%s: %w", side.title, err)
		}
		defer r.close()
		if err := r.connect(ctx); err != nil {
			return fmt.Errorf("%s: %w", side.title, err)
		}
		r.idle(Load{Name: tlsIdle})
		runners[side] = r
	}
	loads := []Load{
		{Name: tlsSingle, SizeBytes: usual, Warmup: 3, Events: 16, Window: 1},
		{Name: tlsBatches, SizeBytes: usual, Warmup: 2 * burst, Events: 8 * burst, Window: burst, Batch: burst},
	}
	for round := first; round < min(first+roundsPerStart, c.Rounds); round++ {
		sheet.Logf("round %d of %d", round+1, c.Rounds)
		for _, l := range loads {
			for _, side := range sides {
				if r := runners[side]; r != nil {
					if err := r.fanOut(ctx, l); err != nil {
						return fmt.Errorf("%s, %s: %w", side.title, l.Name, err)
					}
				}
			}
		}
	}
	for side, r := range runners {
		side.results = append(side.results, r.results...)
		if slices.ContainsFunc(r.results, func(res report.Result) bool { return res.Wrong() > 0 }) {
			return fmt.Errorf("%w: %s: wrong deliveries", ErrFailed, side.title)
		}
	}
	return nil
}

// values returns a figure of each of the side's results for a load, in order.
func (s *tlsSide) values(load string, figure func(*report.Result) float64) (values []float64) {
	for i := range s.results {
		if r := &s.results[i]; r.Scenario == load {
			values = append(values, figure(r))
		}
	}
	return values
}

// addTLSCosts adds the rows of CPU time and memory.
func addTLSCosts(sheet *harness.Sheet, sides []*tlsSide) {
	add := func(title, load string, sides []*tlsSide, figure func(*report.Result) float64) {
		for _, s := range sides {
			sheet.Add(title, s.title, "%s", harness.Spread(s.values(load, figure)))
		}
	}
	micros := func(r *report.Result) float64 { return r.CPUPerDelivery() / 1e3 }
	for _, load := range []string{tlsSingle, tlsBatches} {
		add(load+", CPU per delivery (us)", load, sides, micros)
		ours := sides[0].values(load, micros)
		for _, s := range sides[1:] {
			ratios := s.values(load, micros)
			for round := range ratios {
				ratios[round] = ours[round] / ratios[round]
			}
			sheet.Add(load+", "+sides[0].title+" against", s.title, "%s", harness.Spread(ratios))
		}
	}
	relays := sides[:2]
	add("single, allocations per delivery", tlsSingle, relays, func(r *report.Result) float64 { return *r.AllocsPerDelivery })
	add("idle consumer, heap (KB)", tlsIdle, relays, func(r *report.Result) float64 { return r.Extra[heapPerConn] / 1e3 })
	add("idle consumer, resident (KB)", tlsIdle, sides, func(r *report.Result) float64 { return *r.IdleBytesPerConn / 1e3 })
	for _, s := range sides {
		if s.missing != nil {
			sheet.Add("left out", s.title, "%q", s.missing)
		}
	}
}
