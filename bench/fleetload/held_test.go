package fleetload

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

// FLEETLOAD-6.
func TestARateGoesDownByATenthUntilItHolds(t *testing.T) {
	f := func(first, limit, want float64, wantTried ...float64) {
		t.Helper()
		var tried []float64
		p, err := descend(first, func(rate float64) (Point, error) {
			tried = append(tried, rate)
			return Point{Rate: rate, Missing: int64(max(0, rate-limit))}, nil
		})
		if err != nil || p.Rate != want || !slices.Equal(tried, wantTried) {
			t.Errorf("from %v with a limit of %v: %v after %v, %v", first, limit, p.Rate, tried, err)
		}
	}
	f(1000, 2000, 1000, 1000)
	f(1000, 850, 810, 1000, 900, 810)
	f(60, 1, 0, 60, 54)
	f(0, 1, 0)
}

func TestOneBoundHoldsForAllEvents(t *testing.T) {
	f := func(bound time.Duration, slowCategory, slow int, want bool) {
		t.Helper()
		tally := load.NewTally()
		for range 1000 - slow {
			tally.Latency[categoryRoutine].Record(time.Millisecond)
		}
		for range slow {
			tally.Latency[slowCategory].Record(500 * time.Millisecond)
		}
		p := pointOf(1000, time.Second, tally)
		p.bound = bound
		if p.sustained() != want {
			t.Errorf("%d slow events of category %d under %v: sustained is %v", slow, slowCategory, bound, !want)
		}
	}
	for category := range load.Categories {
		f(time.Second, category, 20, true)
		f(100*time.Millisecond, category, 20, false)
		f(100*time.Millisecond, category, 5, true)
	}
}

func TestConsumersUnderOneBoundAskForNeitherDelayNorCompression(t *testing.T) {
	for _, form := range []Form{Deployed, Streams} {
		name := initRelay(oneAgent).Name
		if d := form.contestant(name).dialect; d != (sluice{}) {
			t.Errorf("%s: the dialect is %+v", form, d)
		}
		members, err := share{Server: name, Form: form, Shape: form.shape(MinConsumers), Uncompressed: true, Of: 1}.members()
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range members {
			if m.Deflate != load.NoDeflate || strings.Contains(string(m.Request), "deflate") {
				t.Fatalf("%s: %s", form, m.Request)
			}
		}
	}
}

func TestOneBoundIsSearchedAsFinelyAtALowRate(t *testing.T) {
	c := &Curve{hasOneBound: true}
	for _, p := range []Point{{Rate: 300}, {Rate: 330, Missing: 1}, {Rate: 330, Missing: 1}} {
		c.add(p)
	}
	if next := c.nextRate(unseeded, false); next != 315 {
		t.Errorf("the next rate is %v, want 315", next)
	}
}

func TestAFailedRateNamesTheTimeThatTheHypervisorTook(t *testing.T) {
	if got := (Point{Stolen: 0.45}).failure(); !strings.Contains(got, "the hypervisor took 45 %") {
		t.Errorf("a disturbed step failed with %q", got)
	}
	if got := (Point{Stolen: 0.01}).failure(); strings.Contains(got, "hypervisor") {
		t.Errorf("an undisturbed step failed with %q", got)
	}
}
