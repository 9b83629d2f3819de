package restartload

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Options says what to measure.
type Options struct {
	Rounds       int           // of the starts that are compared with the base's
	Small, Large int64         // SLUICE_HISTORY
	Window       time.Duration // after a start, in which CPU time is counted
	Dir          string        // keeps the logs for later runs; "" for a temporary one
	Base         string        // the path of an earlier build, or ""
}

// The full measurement, and a smoke test with meaningless figures.
var (
	Standard = Options{Rounds: 3, Small: 1 << 30, Large: 10 << 30, Window: time.Minute}
	Quick    = Options{Rounds: 1, Small: 1 << 20, Large: 2 << 20}
)

// Measures of every benchmark on a full log.
var (
	ReadyCPU = results.Measure{Name: "CPU until ready", Unit: results.Nanos}
	LiveHeap = results.Measure{Name: "live heap", Unit: results.Bytes}
	Events   = results.Measure{Name: "events", Unit: results.Count}
	Sessions = results.Measure{Name: "sessions", Unit: results.Count}
)

var (
	windowCPU    = results.Measure{Name: "CPU in the window", Unit: results.Nanos}
	peakMemory   = results.Measure{Name: "peak memory", Unit: results.Bytes}
	ofLimit      = results.Measure{Name: "of SLUICE_HISTORY", Unit: results.Bytes}
	onDisk       = results.Measure{Name: "on disk", Unit: results.Bytes}
	lookupTime   = results.Measure{Name: "time", Unit: results.Nanos}
	oldestLookup = results.Measure{Name: "the oldest session", Unit: results.Nanos}
	medianRead   = results.Measure{Name: "read from files, median", Unit: results.Bytes}
	mostRead     = results.Measure{Name: "read from files, most", Unit: results.Bytes}
)

const (
	afterStop, afterKill = "after a stop", "after kill -9"
	// maxTailBytes bounds what a relay stores between its start and a kill.
	maxTailBytes = 32 << 20
)

// bench is one run on its logs.
type bench struct {
	Options
	small, large logSet
}

// Benchmark returns the benchmark "restart".
func (o Options) Benchmark() (runner.Benchmark, error) {
	dir, remove, err := Directory(o.Dir)
	if err != nil {
		return runner.Benchmark{}, err
	}
	b := &bench{Options: o}
	add := func(s *logSet, name string, size int64) {
		l := Log{Dir: filepath.Join(dir, name+"-"+units.FormatSize(size)), Bytes: size}
		s.logs, s.relays = append(s.logs, l), append(s.relays, l.Relay(NoSync))
	}
	add(&b.small, "small", o.Small)
	add(&b.large, "large", o.Large)
	if o.Base != "" {
		add(&b.small, "base", o.Small)
		b.small.relays[1] = Base(b.small.relays[1], o.Base)
	}
	if err := errors.Join(b.small.read(), b.large.read()); err != nil {
		return runner.Benchmark{}, err
	}
	var relays []server.Spec
	for _, relay := range b.small.relays {
		relays = append(relays, WhenFull(relay, b.small.full))
	}
	return runner.Benchmark{Layout: b.layout(), Rounds: o.Rounds, Close: remove, Loads: []runner.Load{
		b.small.fill("filling the small log"), Starts("starts", relays, b.startTwice),
		b.large.fill("filling the large log"), b.bothSizes(afterStop), b.bothSizes(afterKill),
	}}, nil
}

func (b *bench) layout() results.Layout {
	base := results.Key{Server: "base"}
	return results.Layout{
		Name: "restart", Title: "Starting on a full history",
		Method: fmt.Sprintf("The small SQLite log has %s, and the large one %s. One publisher fills each with the events of\n"+
			"%d demo agents, in batches of up to %d, with sync off, until it has trimmed for a while. A base gets the same\n"+
			"events in a log of its own. A kill follows a burst of %s. Only the starts on the small log have several rounds.\n"+
			"A log that was kept from an earlier run gives no figure for ingest.",
			units.FormatSize(b.Small), units.FormatSize(b.Large), agents, batchEvents, units.RoundSize(b.tailBytes())),
		Tables: []results.Table{
			{Title: "Ingest", Loads: []string{"filling *"}, Ratios: []results.Measure{results.CPUPerEvent}, Against: base},
			{Title: "Starting on the small log", Loads: []string{"start *"}, Ratios: []results.Measure{ReadyCPU}, Against: base},
			{
				Title: "Starting at both sizes", Note: fmt.Sprintf("Memory is read at the end of a window of %v from the start.", b.Window),
				Loads: []string{afterStop, afterKill}, Against: results.Key{Server: "small"},
				Ratios: []results.Measure{ReadyCPU, windowCPU, results.Memory, peakMemory, LiveHeap},
			},
			{Title: "The last 100 events of a session", Loads: []string{"sessions *", "a session *"}},
			{Title: "Space", Loads: []string{"the large log", "one session *", "* a day each"}},
		},
	}
}

func (b *bench) tailBytes() int64 { return min(b.Small/16, maxTailBytes) }

// kill kills a relay at the end of a burst of new events.
func (b *bench) kill(ctx context.Context, s *server.Server) error {
	tail, err := newSource(uint64(time.Now().UnixNano()), 0)
	if err != nil {
		return err
	}
	if err := tail.feed(ctx, b.tailBytes(), s); err != nil {
		return err
	}
	s.Kill()
	return s.CheckLog()
}

// startTwice records the start that followed a stop, and one after a kill.
func (b *bench) startTwice(ctx context.Context, t *runner.Trial, cpu time.Duration) error {
	t.Record("start "+afterStop, ReadyCPU.Time(cpu))
	if err := b.kill(ctx, t.Server); err != nil {
		return err
	}
	cpu, err := Start(ctx, t.Server)
	if err == nil {
		t.Record("start "+afterKill, ReadyCPU.Time(cpu))
	}
	return err
}

// bothSizes returns the load in which both relays idle through their windows side by side. The
// load afterStop ends with the kill that afterKill follows.
func (b *bench) bothSizes(after string) runner.Load {
	return runner.Load{
		Name: after, Once: true, Keep: runner.Always,
		Servers: []server.Spec{
			WhenFull(b.small.relays[0].Named("small"), b.small.full), WhenFull(b.large.relays[0].Named("large"), b.large.full),
		},
		Open: func(ctx context.Context, t *runner.Trial) (runner.Play, error) {
			end := time.Now().Add(b.Window)
			t.Defer(func() error {
				if after == afterStop {
					return b.kill(ctx, t.Server)
				}
				return t.Server.StopChecked()
			})
			ready, err := AwaitReady(ctx, t.Server)
			return func(ctx context.Context) error {
				err := recordUsage(ctx, t, after, ready, end)
				if err != nil || after == afterStop || t.Spec.Name == "small" {
					return err
				}
				b.large.recordSpace(t)
				return lookUpSamples(t, b.large.Samples)
			}, err
		},
	}
}

// recordUsage waits for the end of a relay's window, and records what it has used.
func recordUsage(ctx context.Context, t *runner.Trial, name string, ready time.Duration, end time.Time) error {
	if err := client.Pause(ctx, time.Until(end)); err != nil {
		return err
	}
	cpu, cpuErr := t.Server.CPUTime()
	resident, peak, memoryErr := t.Server.Memory()
	heap, heapErr := t.Server.LiveHeap()
	if err := errors.Join(cpuErr, memoryErr, heapErr); err != nil {
		return err
	}
	t.Record(name, ReadyCPU.Time(ready), windowCPU.Time(cpu),
		results.Memory.Of(float64(resident)), peakMemory.Of(float64(peak)), LiveHeap.Of(heap))
	return nil
}
