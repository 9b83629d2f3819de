package scenario

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/report"
)

// TLSCost measures TLS in the relay: its cost beside the alternatives, and what
// handshakes do to other clients.
type TLSCost struct {
	Rounds, Consumers int
	// Length is how long the connections idle, and about how long each load takes.
	Length time.Duration

	// Hanging is the number of handshakes that never end.
	Hanging int
	// Others is the number of consumers that reconnect, evenly, within Over.
	Others int
	Over   time.Duration
}

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardTLSCost = TLSCost{Rounds: 7, Consumers: 2000, Length: time.Second, Hanging: 5000, Others: 10_000, Over: 30 * time.Second}
	QuickTLSCost    = TLSCost{Rounds: 1, Consumers: 20, Length: 100 * time.Millisecond, Hanging: 30, Others: 30, Over: 300 * time.Millisecond}
)

// WithRounds returns a copy that runs n rounds.
func (c TLSCost) WithRounds(n int) TLSCost {
	c.Rounds = n
	return c
}

// tlsSetup is a target with TLS or without, and the goals for the relay with TLS
// against it.
type tlsSetup struct{ title, scenario, target, single, batches string }

// tlsSetups begins with the one that the others are compared with.
var tlsSetups = []tlsSetup{
	{"Sluice with TLS", "tls", sluice, "", ""},
	{"Sluice without TLS", "plain", sluice, "", ""},
	{"Sluice behind nginx", "tls", behindNginx, " (goal: at most 0.5)", " (goal: at most 0.4)"},
	{"Bun with TLS", "tls", "bun", " (goal: at most 1.3)", " (goal: at most 1.3)"},
}

// Run writes a Markdown report to out and logs each step to progress. A missing
// Bun or nginx gets a note instead of figures.
func (c TLSCost) Run(ctx context.Context, o Options, out, progress io.Writer) error {
	results, err := run(ctx, o, []Scenario{c.scenario("plain", sluice), c.scenario("tls", sluice, "bun", behindNginx)})
	if err != nil {
		return err
	}
	sheet := &harness.Sheet{Progress: progress}
	if err := addTLSCosts(sheet, results); err != nil {
		return err
	}
	if err := c.hang(ctx, &o, sheet); err != nil {
		return fmt.Errorf("hanging handshakes: %w", err)
	}
	if err := c.reconnect(ctx, &o, sheet); err != nil {
		return fmt.Errorf("reconnects: %w", err)
	}
	return sheet.WriteReport(out, "TLS", fmt.Sprintf(
		"%d WebSocket consumers, events of %d bytes, TLS 1.3 with a P-256 certificate, no resumption.\n"+
			"Values are the median and range of %d rounds, or of %d for hanging handshakes and reconnects.\n"+
			"Ratios are taken within a round. Client and servers share the machine.", c.Consumers, usual, c.Rounds, c.longRounds()))
}

func (c TLSCost) scenario(name string, targets ...string) Scenario {
	single := Load{Name: name + " warm-up", SizeBytes: usual, Events: 4, Warmup: 1, Window: 1}
	batches := Load{Name: single.Name, SizeBytes: usual, Events: 2 * burst, Warmup: burst, Window: burst, Batch: burst}
	loads := []Load{{Name: name + " idle", Kind: Idle}, single, single, batches, batches}
	loads[2].Name, loads[2].Lasts = name+" single", c.Length
	loads[4].Name, loads[4].Lasts = name+" batches", c.Length
	return Scenario{
		Name: name, Group: "tls", TLS: name == "tls", Targets: targets, Loads: loads,
		Consumers: c.Consumers, Rounds: c.Rounds, Settle: c.Length / 2, Heap: true,
	}
}

// of returns the setup's results for a load, by round.
func (s tlsSetup) of(results []report.Result, load string) map[int]*report.Result {
	rounds := map[int]*report.Result{}
	for i := range results {
		if r := &results[i]; r.Target == s.target && r.Scenario == s.scenario+" "+load && !r.Skipped {
			rounds[r.Round] = r
		}
	}
	return rounds
}

// addTLSCosts adds the rows of CPU time and memory.
func addTLSCosts(sheet *harness.Sheet, results []report.Result) error {
	for i := range results {
		switch r := &results[i]; {
		case r.Wrong() > 0:
			return fmt.Errorf("%w: %s, %s: %d wrong deliveries", ErrFailed, r.Target, r.Scenario, r.Wrong())
		case r.Skipped && r.Scenario == "tls batches": // the last load
			sheet.Add("left out", r.Target, "round %d: %q", r.Round, r.Note)
		}
	}
	add := func(title, load string, setups []tlsSetup, value func(*report.Result) float64) {
		for _, s := range setups {
			var values []float64
			for _, r := range s.of(results, load) {
				values = append(values, value(r))
			}
			sheet.Add(title, s.title, "%s", harness.Spread(values))
		}
	}
	for _, load := range []string{"single", "batches"} {
		add(load+", CPU per delivery (us)", load, tlsSetups, func(r *report.Result) float64 { return r.CPUPerDelivery() / 1e3 })
		ours := tlsSetups[0].of(results, load)
		for _, s := range tlsSetups[1:] {
			goal := s.single
			if load == "batches" {
				goal = s.batches
			}
			s.title += goal
			add(load+", Sluice with TLS against", load, []tlsSetup{s}, func(r *report.Result) float64 {
				return ours[r.Round].CPUPerDelivery() / r.CPUPerDelivery()
			})
		}
	}
	relays := tlsSetups[:2]
	add("single, allocations per delivery", "single", relays, func(r *report.Result) float64 { return *r.AllocsPerDelivery })
	add("idle consumer, heap (KB; goal: at most 9)", "idle", relays, func(r *report.Result) float64 { return r.Extra[heapPerConn] / 1e3 })
	add("idle consumer, resident (KB)", "idle", tlsSetups, func(r *report.Result) float64 { return *r.IdleBytesPerConn / 1e3 })
	return nil
}
