package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
)

// CursorCost compares fan-out to consumers with and without cursors.
type CursorCost struct{ Rounds, Consumers int }

// The full measurement, and a smoke test with meaningless CPU figures.
var (
	StandardCursorCost = CursorCost{Rounds: 41, Consumers: 1000}
	QuickCursorCost    = CursorCost{Rounds: 1, Consumers: 4}
)

// WithRounds returns a copy of c that runs n times.
func (c CursorCost) WithRounds(n int) CursorCost {
	c.Rounds = n
	return c
}

// Run writes a Markdown report to out and logs each row to progress.
func (c CursorCost) Run(ctx context.Context, launch harness.Launcher, out, progress io.Writer) error {
	sheet := &harness.Sheet{Progress: progress}
	for _, kind := range []load.Kind{load.WebSocket, load.SSE} {
		for _, compress := range []string{"off", "auto"} {
			if err := c.compare(ctx, launch, kind, compress, sheet); err != nil {
				return fmt.Errorf("%v: %w", kind, err)
			}
		}
	}
	return sheet.WriteReport(out, "Cost of cursors", fmt.Sprintf(
		"Three relays with a history take turns to deliver the same events of the\n"+
			"demo to %d consumers. The control is a second relay without cursors, and shows the noise.\n"+
			"CPU ratios are medians of %d rounds, with their range. Client and relays share the machine.",
		c.Consumers, c.Rounds))
}

func (c CursorCost) compare(ctx context.Context, launch harness.Launcher, kind load.Kind, compress string, sheet *harness.Sheet) (err error) {
	sides := []*audience{{mode: "plain"}, {mode: "cursor", cursor: "now"}, {mode: "control"}}
	for _, a := range sides {
		a.kind = kind
		if a.relay, err = launch.Start(historySize, "SLUICE_HISTORY_SYNC=off", "SLUICE_COMPRESS="+compress); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, a.close()) }()
		if err := a.open(ctx); err != nil {
			return err
		}
		if _, err := a.grow(c.Consumers); err != nil {
			return err
		}
	}
	for _, events := range []int{1, burstEvents} {
		name := fmt.Sprintf("%v, compression %s, %d at a time", kind, compress, events)
		if err := compareAudiences(sides, c.Rounds, minBursts, events, sheet, name); err != nil {
			return err
		}
	}
	return nil
}
