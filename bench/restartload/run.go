package restartload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Options says what to measure.
type Options struct {
	Rounds       int              // of the starts that are compared with the base's
	Small, Large int64            // SLUICE_HISTORY
	Window       time.Duration    // after a start, in which CPU time is counted
	Dir          string           // keeps the logs for later runs; "" for a temporary one
	Base         harness.Launcher // may be nil
}

// The full measurement, and a smoke test with meaningless figures.
var (
	Standard = Options{Rounds: 3, Small: 1 << 30, Large: 10 << 30, Window: time.Minute}
	Quick    = Options{Rounds: 1, Small: 1 << 20, Large: 2 << 20}
)

// WithRounds returns a copy of o that runs n times.
func (o Options) WithRounds(n int) Options {
	o.Rounds = n
	return o
}

// afters names what precedes a start, in the order of measuring.
var afters = [2]string{"after a stop", "after kill -9"}

type bench struct {
	Options
	sheet              *harness.Sheet
	small, large, base *storedLog
}

// Run writes a Markdown report to out and logs each row to progress.
func (o Options) Run(ctx context.Context, launch harness.Launcher, out, progress io.Writer) (err error) {
	if o.Dir == "" {
		o.Dir, err = os.MkdirTemp("", "sluicebench")
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	}
	logOf := func(launch harness.Launcher, name string, bytes int64) *storedLog {
		return &storedLog{launch: launch, dir: filepath.Join(o.Dir, name+"-"+units.FormatSize(bytes)), bytes: bytes}
	}
	b := &bench{
		Options: o, sheet: &harness.Sheet{Progress: progress},
		small: logOf(launch, "small", o.Small), large: logOf(launch, "large", o.Large), base: logOf(o.Base, "base", o.Small),
	}
	if err := errors.Join(b.measure(ctx), b.small.stop(), b.large.stop(), b.base.stop()); err != nil {
		return err
	}
	return b.sheet.WriteReport(out, "Starting on a full history", fmt.Sprintf("All processes share the machine.\n"+
		"One publisher fills each SQLite log with the events of %d demo agents, in batches of up to %d, with sync off,\n"+
		"until it has trimmed for a while. Relay and base take turns on the same events, each with a log of its own.\n"+
		"A kill follows a burst of %s. Starts against the base are medians of %d rounds; the other rows are measured once.",
		agents, batchEvents, units.RoundSize(b.small.tailBytes()), o.Rounds))
}

func (b *bench) measure(ctx context.Context) error {
	logs := []*storedLog{b.small}
	if b.Base != nil {
		logs = append(logs, b.base)
	}
	small, err := b.fill(ctx, logs...)
	if err != nil {
		return err
	}
	b.reportIngest(small)
	if err := b.compareStarts(ctx); err != nil {
		return fmt.Errorf("starts against the base: %w", err)
	}
	large, err := b.fill(ctx, b.large)
	if err != nil {
		return err
	}
	b.reportSpace(large)
	if err := b.compareSizes(ctx); err != nil {
		return fmt.Errorf("starts at both sizes: %w", err)
	}
	return b.lookUp(b.large, large.Samples)
}

// compareStarts adds the CPU time until ready, beside the base's.
func (b *bench) compareStarts(ctx context.Context) error {
	name := "start to ready, at " + units.FormatSize(b.Small)
	if b.Base == nil {
		b.sheet.Add(name, "CPU, relay / base", "not measured: no base")
		return nil
	}
	var seconds [len(afters)][2][]float64
	for range b.Rounds {
		for side, l := range []*storedLog{b.small, b.base} {
			cpu, err := startTwice(ctx, l)
			if err != nil {
				return err
			}
			for i := range afters {
				seconds[i][side] = append(seconds[i][side], cpu[i].Seconds())
			}
		}
	}
	for i, after := range afters {
		relay, base := harness.Median(seconds[i][0]), harness.Median(seconds[i][1])
		b.sheet.Add(name, "CPU "+after+", relay / base", "%.2f / %.2f s, ratio %.3f", relay, base, relay/base)
	}
	return nil
}

// startTwice returns the CPU time until ready after a stop, and after a kill.
func startTwice(ctx context.Context, l *storedLog) (cpu [len(afters)]time.Duration, _ error) {
	if err := l.start(ctx); err != nil {
		return cpu, err
	}
	cpu[0] = l.readyCPU
	if err := l.kill(ctx, l.tailBytes()); err != nil {
		return cpu, err
	}
	if err := l.start(ctx); err != nil {
		return cpu, err
	}
	cpu[1] = l.readyCPU
	return cpu, l.stop()
}

// compareSizes adds the cost of the window after a start. Both relays idle through
// their windows side by side, and are left running.
func (b *bench) compareSizes(ctx context.Context) error {
	logs := []*storedLog{b.small, b.large}
	for _, after := range afters {
		for _, l := range logs {
			if l.relay != nil {
				if err := l.kill(ctx, b.small.tailBytes()); err != nil {
					return err
				}
			}
		}
		for _, l := range logs {
			if err := l.start(ctx); err != nil {
				return err
			}
		}
		small, err := b.usage(ctx, b.small)
		if err != nil {
			return err
		}
		large, err := b.usage(ctx, b.large)
		if err != nil {
			return err
		}
		name := fmt.Sprintf("%s / %s, %s", units.FormatSize(b.Large), units.FormatSize(b.Small), after)
		for i, f := range large {
			b.sheet.Add(name, f.name, "%.2f / %.2f %s, ratio %.3f", f.value, small[i].value, f.unit, f.value/small[i].value)
		}
	}
	return nil
}

type figure struct {
	name, unit string
	value      float64
}

// usage waits for the end of the running relay's window.
func (b *bench) usage(ctx context.Context, l *storedLog) ([]figure, error) {
	if err := client.Pause(ctx, time.Until(l.started.Add(b.Window))); err != nil {
		return nil, err
	}
	cpu, cpuErr := load.CPUTime(l.relay.PID())
	resident, peak, memoryErr := l.relay.Memory()
	collectErr := errors.Join(l.relay.Collect(), l.relay.Collect()) // the second empties the pools
	heap, heapErr := l.relay.Metric("go_memstats_heap_alloc_bytes")
	return []figure{
		{"CPU until ready", "s", l.readyCPU.Seconds()},
		{fmt.Sprintf("CPU of the first %g s", b.Window.Seconds()), "s", cpu.Seconds()},
		{"resident memory then", "MiB", float64(resident) / (1 << 20)},
		{"peak resident memory", "MiB", float64(peak) / (1 << 20)},
		{"live heap", "MiB", heap / (1 << 20)},
	}, errors.Join(cpuErr, memoryErr, collectErr, heapErr)
}
