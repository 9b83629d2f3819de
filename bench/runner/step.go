package runner

import (
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
)

const (
	// maxRepeats is how often a disturbed step is repeated.
	maxRepeats = 2
	// minStolenTicks is the least that counts. A tick is 10 ms, too coarse to judge a short step.
	minStolenTicks = 5
)

// readTicks is replaced by tests.
var readTicks = load.ReadTicks

func stolenSince(before load.Ticks) float64 {
	now := readTicks()
	if now.Stolen-before.Stolen < minStolenTicks {
		return 0
	}
	return now.StolenSince(before)
}

// Measure plays a step that can be repeated, as Step does, and records its values.
func (t *Trial) Measure(load string, step func() ([]results.Value, error)) error {
	name := load
	if len(t.load.Servers) > 1 {
		name = t.Spec.Name + "-" + load
	}
	values, err := Step(t, name, func(func() float64) ([]results.Value, error) { return step() }, nil)
	if err == nil {
		t.Record(load, values...)
	}
	return err
}

// Step plays a step, and again while the hypervisor disturbs it. It returns the least disturbed
// outcome, or at once one that good accepts: a search takes any rate that was sustained, since
// stolen time cannot have helped it. good may be nil. The step may call stolen to learn the
// hypervisor's share so far. name is that of the step's profiles.
func Step[T any](t *Trial, name string, step func(stolen func() float64) (T, error), good func(T) bool) (best T, err error) {
	least := 0.0
	for try := range 1 + maxRepeats {
		before := readTicks()
		wait := t.Profile(name)
		outcome, err := step(func() float64 { return stolenSince(before) })
		stolen := stolenSince(before)
		wait()
		if err != nil {
			return outcome, err
		}
		accepted := good != nil && good(outcome)
		if try == 0 || accepted || stolen < least {
			best, least = outcome, stolen
		}
		if accepted || least <= results.MaxStolen {
			break
		}
		t.Logf("%s: the hypervisor took %.0f %% of the time", name, 100*stolen)
	}
	t.stolen = least
	return best, nil
}
