package report

import (
	"slices"
	"testing"
	"time"
)

// change applies f to all rounds of a key.
func change(key Key, f func(*Result)) func(*Report) {
	return func(r *Report) {
		for i := range r.Results {
			if x := &r.Results[i]; x.Scenario == key.Scenario && x.Target == key.Target {
				f(x)
			}
		}
	}
}

// without removes all rounds of a key.
func without(key Key) func(*Report) {
	return func(r *Report) {
		r.Results = slices.DeleteFunc(r.Results, func(x Result) bool {
			return x.Scenario == key.Scenario && x.Target == key.Target
		})
	}
}

// scaleCPU multiplies the server's CPU time.
func scaleCPU(by float64) func(*Result) {
	return func(r *Result) { r.ServerCPU = time.Duration(float64(r.ServerCPU) * by) }
}

// REPORT-3 and REPORT-4.
func TestSummaryShowsOnlySoundValues(t *testing.T) {
	t.Parallel()
	f := func(name string, edit func(*Report), want ...string) {
		t.Helper()
		r := newReport(
			result(FanoutWS1kOne, TargetSluice, 1, 300, 1, 1), result(FanoutWS1kOne, TargetFloor, 1, 200, 1, 1),
			result(Stalled20, TargetSluice, 1, 1, 1, 20), result(StalledNone, TargetSluice, 1, 1, 1, 10),
		)
		edit(r)
		var got []string
		for _, row := range summary(r, false).rows {
			got = append(got, row[2])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	lose := func(r *Result) { r.Lost = 1000 }
	f("no faults", func(*Report) {}, "1k 1.50x", "2.00x")
	f("no floor", without(Key{FanoutWS1kOne, TargetFloor}), "2.00x")
	f("the relay loses events", change(Key{FanoutWS1kOne, TargetSluice}, lose), "**1,000 lost in "+FanoutWS1kOne+"**", "2.00x")
	f("both sides are the relay's", change(Key{StalledNone, TargetSluice}, lose), "1k 1.50x", "**1,000 lost in "+StalledNone+"**")
	f("another server's faults are its own", change(Key{FanoutWS1kOne, TargetFloor}, lose), "1k 1.50x", "2.00x")
	f("a stalled consumer may be cut", change(Key{Stalled20, TargetSluice}, func(r *Result) { r.ConnsLost = 20 }), "1k 1.50x", "2.00x")
	f("all kinds", change(Key{Stalled20, TargetSluice}, func(r *Result) {
		r.Repeated, r.Disordered, r.Foreign, r.Corrupt, r.FailedCalls = 1, 2, 3, 4, 5
	}), "1k 1.50x", "**1 repeated, 2 disordered, 3 foreign, 4 corrupt, 5 failed calls in "+Stalled20+"**")
}

func TestScenariosAreDistinct(t *testing.T) {
	t.Parallel()
	names := Scenarios()
	if sorted := slices.Sorted(slices.Values(names)); len(slices.Compact(sorted)) != len(names) || len(names) != 28 {
		t.Errorf("%d scenarios, want 28 distinct ones: %v", len(names), names)
	}
	for _, f := range figures() {
		for _, p := range f.parts {
			if !slices.Contains(names, p.of.Scenario) {
				t.Errorf("%q rests on %q, which no group has", f.measure, p.of.Scenario)
			}
		}
	}
}
