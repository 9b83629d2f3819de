package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
)

// Compression compares the values of SLUICE_COMPRESS on the events of the demo
// fleet, for consumers that all offer compression and get the same events.
type Compression struct {
	Rounds int
	Groups []int // numbers of consumers; idle memory is measured for the largest
	Writes int   // about how many writes to consumers a round takes
}

// The full measurement, and a smoke test with meaningless CPU figures.
var (
	StandardCompression = Compression{Rounds: 9, Groups: []int{2, 64, 256, 1000, 3000}, Writes: 8000}
	QuickCompression    = Compression{Rounds: 1, Groups: []int{4}, Writes: 16}
)

const (
	burstEvents = 32
	// minBursts and maxBursts bound the length of a round.
	minBursts, maxBursts = 4, 16
)

// WithRounds returns a copy of c that runs n times.
func (c Compression) WithRounds(n int) Compression {
	c.Rounds = n
	return c
}

// Run writes a Markdown report to out and logs each step to progress.
func (c Compression) Run(ctx context.Context, launch harness.Launcher, out, progress io.Writer) error {
	if slices.Min(c.Groups) < 2 {
		return errors.New("a group needs at least 2 consumers")
	}
	sheet := &harness.Sheet{Progress: progress}
	for _, kind := range []load.Kind{load.WebSocket, load.SSE} {
		if err := c.runKind(ctx, launch, kind, sheet); err != nil {
			return fmt.Errorf("%v: %w", kind, err)
		}
	}
	return sheet.WriteReport(out, "Compression", fmt.Sprintf(
		"Three relays, one for each value of SLUICE_COMPRESS, take turns to deliver the same events of the\n"+
			"demo. One consumer decompresses and checks each event; the others count bytes. CPU ratios are\n"+
			"medians of %d rounds, with their range. Client and relays share the machine.", c.Rounds))
}

func (c Compression) runKind(ctx context.Context, launch harness.Launcher, kind load.Kind, sheet *harness.Sheet) (err error) {
	var sides []*audience
	for _, mode := range []string{"off", "auto", "on"} {
		a := &audience{mode: mode, kind: kind}
		if a.relay, err = launch.Start("SLUICE_COMPRESS="+mode, "AEP_MAX_SESSIONS=20000"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, a.close()) }()
		if err := a.open(ctx); err != nil {
			return err
		}
		sides = append(sides, a)
	}
	for _, size := range slices.Sorted(slices.Values(c.Groups)) {
		name := fmt.Sprintf("%v, %d consumers", kind, size)
		for _, a := range sides {
			if _, err := a.grow(size / 2); err != nil { // the first half pays for the loops' compressors
				return err
			}
			idle, err := a.grow(size)
			if err != nil {
				return err
			}
			if size == slices.Max(c.Groups) {
				sheet.Add(name+", idle", a.mode, "%.0f B of heap per connection", idle)
			}
		}
		bursts := min(max(c.Writes/size, minBursts), maxBursts)
		for _, events := range []int{1, burstEvents} {
			if err := compareAudiences(sides, c.Rounds, bursts, events, sheet, fmt.Sprintf("%s, %d at a time", name, events)); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareAudiences adds a row for each side. The first side is the baseline.
func compareAudiences(sides []*audience, rounds, bursts, events int, sheet *harness.Sheet, name string) error {
	cpu, bytes := make([][]float64, len(sides)), make([]float64, len(sides))
	for _, a := range sides {
		if err := a.keepAlive(); err != nil {
			return err
		}
	}
	for range rounds {
		// A fixed order gives each relay the same pause. After a longer one, writes
		// cost up to 1.4 times as much.
		for i := range sides {
			micros, size, err := sides[i].measure(bursts, events)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", name, sides[i].mode, err)
			}
			cpu[i] = append(cpu[i], micros)
			bytes[i] += size / float64(rounds)
		}
	}
	sheet.Add(name, sides[0].mode, "%.0f B and %.2f us per delivery", bytes[0], harness.Median(cpu[0]))
	for i := 1; i < len(sides); i++ {
		for round := range cpu[i] {
			cpu[i][round] /= cpu[0][round]
		}
		sheet.Add(name, sides[i].mode+" / "+sides[0].mode, "bytes %.3f, CPU %s", bytes[i]/bytes[0], harness.Spread(cpu[i]))
	}
	return nil
}
