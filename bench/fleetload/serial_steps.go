package fleetload

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

// sampleTime is the CPU time that one sample of Go's profiler stands for.
const sampleTime = 10 * time.Millisecond

// serialStep is work under one lock of the relay, or on one goroutine.
type serialStep struct {
	title   string
	history bool     // only a relay with a history has it
	syncs   bool     // it also waits for the disk at each commit
	methods []string // as a profile names them, without the module
}

const (
	writerMethod     = "internal/aep/history.(*Journal).write"
	sqliteLockMethod = "internal/aep/history/historystore.(*Log).asWriter"
)

// serialSteps has what every event passes, unless a rate limit is set. The
// sessions' locks are not among them, because they have 64 shards. Immutable.
var serialSteps = []serialStep{
	{title: "the log's lock", methods: []string{"engine/stream.(*Log).Append"}},
	{title: "the wake-up router's lock", methods: []string{"engine/fanout.(*router).routeLocked"}},
	{title: "the lock of a fleet's session summaries", methods: []string{"internal/aep/summary.(*Table).Add"}},
	{title: "the lock for evicting from a fleet's replay buffers", methods: []string{
		"engine/session.(*Buffers).trimBytes", "engine/session.(*Buffers).putNew",
	}},
	{title: "the journal's lock", history: true, methods: []string{
		"internal/aep/history.(*Journal).submit", "internal/aep/history.(*Journal).HasRoom", "internal/aep/history.(*Journal).Flush",
	}},
	{title: "the history's writer", history: true, syncs: true, methods: []string{writerMethod}},
	{title: "SQLite's lock, for commits and saves", history: true, syncs: true, methods: []string{sqliteLockMethod}},
	// The follower waits for what a save does between two batches, so they are one step.
	{title: "the history's follower, which also does the first four", history: true, methods: []string{
		"internal/aep/history.(*follower).run", "internal/aep/history.(*Journal).betweenBatches",
	}},
}

// matching is not serial, but more loops do not shorten it: each reads the
// router's record of every event, and matches the event if it may have a consumer.
var matching = serialStep{title: "not serial: matching, which loops repeat; all loops", methods: []string{"engine/fanout.(*Set).matchNew"}}

// The measures of a profile.
var (
	profileSamples = results.Measure{Name: "samples", Unit: results.Count}
	serialCeiling  = results.Measure{Name: "ceiling that the longest step sets, events/s", Unit: results.Count}
	lowerCeiling   = results.Measure{Name: "ceiling if the writer waits for every save, events/s", Unit: results.Count}
	storedRate     = results.Measure{Name: "stored events/s", Unit: results.Count}
	commitEvents   = results.Measure{Name: "events in a commit", Unit: results.Count}
	diskWait       = results.Measure{Name: "wait for the disk per event", Unit: results.Nanos}
	summaryMemory  = results.Measure{Name: "memory of the summaries and the index", Unit: results.Bytes}
	reloadRate     = results.Measure{Name: "summaries loaded again per 1,000 events", Unit: results.Count}
)

// recordInMemory records the steps of a relay without a history, and the rate that they allow.
func (p cpuProfile) recordInMemory(ctx context.Context, t *runner.Trial) error {
	steps := slices.DeleteFunc(slices.Clone(serialSteps), func(s serialStep) bool { return s.history })
	times, err := p.recordSteps(ctx, t, serialInMemory, steps, matching)
	if err != nil {
		return err
	}
	t.Record(serialInMemory, serialCeiling.Of(p.events/longestStep(steps, times, 0).Seconds()))
	return nil
}

// recordStored records the steps of a relay with a history, the rate that it has reached, and
// those that the steps allow if each commit waits for syncTime.
func (p cpuProfile) recordStored(ctx context.Context, t *runner.Trial, title string, syncTime time.Duration) error {
	times, err := p.recordSteps(ctx, t, title, serialSteps)
	if err != nil {
		return err
	}
	writerAndSaves, err := p.timeIn(ctx, []string{writerMethod, sqliteLockMethod})
	if err != nil {
		return err
	}
	wait := time.Duration(p.commits) * syncTime
	longest := longestStep(serialSteps, times, wait)
	t.Record(title,
		storedRate.Of(p.events/p.seconds),
		commitEvents.Of(p.events/p.commits),
		summaryMemory.Of(p.indexBytes),
		reloadRate.Of(1000*p.reloads/p.events),
		diskWait.Of(float64(wait)/p.events),
		lowerCeiling.Of(p.events/max(longest, writerAndSaves+wait).Seconds()),
		serialCeiling.Of(p.events/longest.Seconds()),
	)
	return nil
}

// recordSteps records the CPU time of each serial step, of them all, of some other work, and of
// the whole relay. It returns the times in that order.
func (p cpuProfile) recordSteps(ctx context.Context, t *runner.Trial, title string, steps []serialStep, others ...serialStep) ([]time.Duration, error) {
	all := serialStep{title: "all serial steps"}
	for _, step := range steps {
		all.methods = append(all.methods, step.methods...)
	}
	var times []time.Duration
	for _, step := range slices.Concat(steps, []serialStep{all}, others, []serialStep{{title: "the whole relay"}}) {
		took, err := p.timeIn(ctx, step.methods)
		if err != nil {
			return nil, err
		}
		t.Record(title+": "+step.title, results.CPUPerEvent.Of(float64(took)/p.events), profileSamples.Of(float64(took/sampleTime)))
		times = append(times, took)
	}
	return times, nil
}

// longestStep returns how long the longest step takes, given their CPU times and the wait for the disk.
func longestStep(steps []serialStep, times []time.Duration, wait time.Duration) time.Duration {
	longest := sampleTime
	for i, step := range steps {
		took := times[i]
		if step.syncs {
			took += wait
		}
		longest = max(longest, took)
	}
	return longest
}

// accounted finds the total in the output of pprof, which gives 0 no unit.
var accounted = regexp.MustCompile(`accounting for (0|[0-9.]+ms),`)

// timeIn returns the CPU time in the methods and all that they call, or without
// methods the whole time.
func (p cpuProfile) timeIn(ctx context.Context, methods []string) (time.Duration, error) {
	var names []string
	for _, m := range methods {
		names = append(names, regexp.QuoteMeta(m)+"$")
	}
	args := []string{"tool", "pprof", "-top", "-symbolize=none", "-unit=ms", "-nodefraction=0", "-focus=" + strings.Join(names, "|")}
	text, err := exec.CommandContext(ctx, "go", append(args, p.file)...).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("go tool pprof: %w: %s", err, text)
	}
	total := accounted.FindSubmatch(text)
	if total == nil {
		return 0, fmt.Errorf("go tool pprof prints no total: %.300s", text)
	}
	return time.ParseDuration(string(total[1]))
}
