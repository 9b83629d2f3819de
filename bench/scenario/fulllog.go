package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/bench/restartload"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// FullLog measures starting on a full SQLite log, and reading from it.
type FullLog struct {
	Bytes   int64         // SLUICE_HISTORY
	Dir     string        // keeps the log for later runs; "" for a temporary one
	Base    string        // the path of an earlier build, or ""
	Readers int           // that catch up at once
	Window  time.Duration // of a round of live events
}

var (
	heapShareOfLog  = results.Measure{Name: "heap, of the log's size", Unit: results.Share}
	indexShareOfLog = results.Measure{Name: "index and summaries, of the log's size", Unit: results.Share}
)

// The loads on the full log.
const (
	logStart, logContents       = "start", "the log"
	logLookups                  = "sessions from all over the log"
	fromBuffers, fromLog        = "buffers", "log"
	withoutReaders, withReaders = "no readers", "with readers"
)

func (l FullLog) tables() []results.Table {
	return []results.Table{
		{
			Title: "Starting on the full log", Loads: []string{logStart},
			Ratios: []results.Measure{restartload.ReadyCPU, restartload.LiveHeap}, Against: results.Key{Server: "base"},
		},
		{Title: "The full log", Note: "The size of the index is the relay's estimate.", Loads: []string{logContents}},
		{Title: "The last 100 events of a session", Loads: []string{logLookups}},
		{
			Title: "Catching up, unfiltered", Loads: []string{fromBuffers, fromLog},
			Ratios: []results.Measure{results.EventsPerSecond, results.CPUPerEvent}, Against: results.Key{Load: fromBuffers},
		},
		{
			Title: "Live delivery", Note: fmt.Sprintf("To %d consumers, while as many readers catch up from the log, or none.", l.Readers),
			Loads: []string{withoutReaders, withReaders}, Ratios: []results.Measure{results.P99}, Against: results.Key{Load: withoutReaders},
		},
	}
}

// loads returns the loads on a log in dir.
func (l FullLog) loads(dir string) []runner.Load {
	log := restartload.Log{Dir: filepath.Join(dir, units.FormatSize(l.Bytes)), Bytes: l.Bytes}
	relays := []server.Spec{restartload.WhenFull(log.Relay(), log.Exists)}
	if l.Base != "" {
		relays = append(relays, restartload.Base(relays[0], l.Base))
	}
	return []runner.Load{
		fillLog(log), restartload.Starts(logStart, relays, l.recordStart),
		{Name: "reading the log", Servers: relays[:1], Keep: runner.Always, WarmUp: 1, Open: l.openReads},
	}
}

// fillLog returns the load that posts as much text as a log may hold, unless the log exists. The
// log gets its name when it is full, so that no later run takes a part for the whole.
func fillLog(log restartload.Log) runner.Load {
	const lines = 3 // with one publisher, each request is a batch
	part := restartload.Log{Dir: fmt.Sprint(log.Dir, ".part", os.Getpid()), Bytes: log.Bytes}
	return runner.Load{
		Name: "filling the log", Once: true,
		Servers: []server.Spec{part.Relay(restartload.NoSync, "GOMAXPROCS=1")}, // one request at a time is faster on one thread
		Skip:    func(string, int) bool { return log.Exists() },
		Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
			t.Logf("filling a log in %s", log.Dir)
			t.Defer(func() error { return os.RemoveAll(part.Dir) })
			source, err := demoEvents()
			if err == nil {
				_, err = restartload.AwaitReady(ctx, t.Server)
			}
			for left := log.Bytes; err == nil && left > 0; {
				var p demoPost
				p, err = postDemo(ctx, t.Server, source, int(min(left>>12+1, 1000)), lines, 1)
				left -= p.bytes
			}
			if err := errors.Join(err, t.Server.StopChecked()); err != nil {
				return err
			}
			return os.Rename(part.Dir, log.Dir)
		}),
	}
}

func (l FullLog) recordStart(_ context.Context, t *runner.Trial, cpu time.Duration) error {
	heap, err := t.Server.LiveHeap()
	if err == nil {
		t.Record(logStart, restartload.ReadyCPU.Time(cpu), restartload.LiveHeap.Of(heap), heapShareOfLog.Of(heap/float64(l.Bytes)))
	}
	return err
}
