package scenario

import (
	"context"
	"fmt"
	"io"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/report"
)

// LoopCost measures how the CPU time of an event grows with the number of loops.
type LoopCost struct{ Rounds, Consumers int }

// The full measurement, and a smoke test with meaningless figures.
var (
	StandardLoopCost = LoopCost{Rounds: 3, Consumers: 5000}
	QuickLoopCost    = LoopCost{Rounds: 1, Consumers: 100}
)

// WithRounds returns a copy of c that runs n times.
func (c LoopCost) WithRounds(n int) LoopCost {
	c.Rounds = n
	return c
}

// Run writes a Markdown report to out and logs each row to progress.
func (c LoopCost) Run(ctx context.Context, o Options, out, progress io.Writer) error {
	n := c.Consumers
	own := Scenario{Consumers: n, Filters: n, Loads: []Load{
		{SizeBytes: usual, Events: n, Window: burst, Batch: burst}, // creates the sessions
		{Name: "own session", SizeBytes: usual, Events: 2 * n, Window: 1},
	}}
	all := Scenario{Consumers: n, Loads: []Load{
		{Name: "fan-out to all", SizeBytes: usual, Events: 20, Warmup: 3, Window: 1},
	}}
	var posts Scenario
	for _, conns := range []int{1, 4, 16} {
		posts.Loads = append(posts.Loads, Load{
			Name: fmt.Sprint("ingest, publishers: ", conns), Kind: Ingest,
			SizeBytes: usual, Events: 16 * n, Warmup: 8 * n, Lines: 100, Conns: conns,
		})
	}
	sheet := harness.Sheet{Progress: progress}
	for _, pair := range []struct {
		s     Scenario
		loops int
	}{{own, 64}, {all, 64}, {posts, 16}} {
		results, err := run(ctx, o, []Scenario{c.withLoops(pair.s, 2), c.withLoops(pair.s, pair.loops)})
		if err == nil {
			err = addLoopRatios(&sheet, pair.s.Loads, pair.loops, results)
		}
		if err != nil {
			return err
		}
	}
	return sheet.WriteReport(out, "Cost by number of loops", fmt.Sprintf(
		"%d WebSocket consumers with one event in flight; ingest has no consumers and 100 events a request.\n"+
			"Medians of %d rounds; client and relay share the machine.", n, c.Rounds))
}

func (c LoopCost) withLoops(s Scenario, loops int) Scenario {
	s.Name = fmt.Sprint(loops, " loops")
	s.Group = "loops"
	s.Rounds = c.Rounds
	s.Targets = []string{sluice}
	s.Env = []string{fmt.Sprint("SLUICE_LOOPS=", loops)}
	return s
}

// addLoopRatios adds a row for each load, whose results alternate between 2 loops
// and many.
func addLoopRatios(sheet *harness.Sheet, loads []Load, loops int, results []report.Result) error {
	micros := map[string][]float64{}
	for _, res := range results {
		if n := res.Wrong(); n > 0 {
			return fmt.Errorf("%w: %s: %d wrong results", ErrFailed, res.Scenario, n)
		}
		micros[res.Scenario] = append(micros[res.Scenario], res.CPUPerEvent()/1e3)
	}
	for _, l := range loads {
		var few, many, ratios []float64
		for v := micros[l.Name]; len(v) >= 2; v = v[2:] {
			few = append(few, v[0])
			many = append(many, v[1])
			ratios = append(ratios, v[1]/v[0])
		}
		if l.Name != "" {
			sheet.Add(l.Name, fmt.Sprintf("CPU per event, %d loops / 2", loops), "%.1f / %.1f us, ratio %s",
				harness.Median(many), harness.Median(few), harness.Spread(ratios))
		}
	}
	return nil
}
