package fleetload

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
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
	methods []string // as a profile names them, without the module
}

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
	{title: "the history's writer", history: true, methods: []string{"internal/aep/history.(*Journal).write"}},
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
	storedRate     = results.Measure{Name: "stored events/s", Unit: results.Count}
	commitEvents   = results.Measure{Name: "events in a commit", Unit: results.Count}
)

// record records the time of each step, their total, and the rate that they allow or,
// with a history, that the relay has reached.
func (p cpuProfile) record(ctx context.Context, t *runner.Trial, history bool) (err error) {
	title := serialInMemory
	if history {
		title = serialSaturated
	}
	add := func(step serialStep) (took time.Duration) {
		if err == nil {
			took, err = p.timeIn(ctx, step.methods)
		}
		if err == nil {
			t.Record(title+": "+step.title, results.CPUPerEvent.Of(float64(took)/p.events), profileSamples.Of(float64(took/sampleTime)))
		}
		return took
	}
	all, longest := serialStep{title: "all serial steps"}, sampleTime
	for _, step := range serialSteps {
		if history || !step.history {
			longest = max(longest, add(step))
			all.methods = append(all.methods, step.methods...)
		}
	}
	add(all)
	if !history {
		add(matching)
	}
	add(serialStep{title: "the whole relay"})
	switch {
	case err != nil:
	case history:
		t.Record(title, storedRate.Of(p.events/p.seconds), commitEvents.Of(p.events/p.commits))
	default:
		t.Record(title, serialCeiling.Of(p.events/longest.Seconds()))
	}
	return err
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
