package fleetload

import (
	"testing"
	"time"
)

var unseeded = origin{commonRate, 2}

// searched returns the curve of a server that sustains rates up to limit, except
// in the step with the number stall, which loses events.
func searched(from origin, limit float64, hurried bool, stall int) *Curve {
	c := new(Curve)
	for rate := c.nextRate(from, hurried); rate > 0; rate = c.nextRate(from, hurried) {
		p := Point{Rate: rate}
		if rate > limit {
			p.Questions = Latency{P50: time.Second, P99: time.Second}
		}
		if len(c.Points)+1 == stall {
			p.Missing = 1
		}
		c.add(p)
	}
	return c
}

func TestSearchFindsTheLimitInFewSteps(t *testing.T) {
	for _, limit := range []float64{700, 999, 1000, 3100, 9000} {
		if c := searched(unseeded, limit, false, 0); c.Highest > limit || c.Highest*precision < limit-1 || len(c.Points) > 10 {
			t.Errorf("limit %v: %v in %d steps", limit, c.Highest, len(c.Points))
		}
	}
	for limit, steps := range map[float64]int{9500: 4, 10_500: 4, 7000: 8, 15_000: 9} {
		seeded := origin{10_000, precision * precision}
		if c := searched(seeded, limit, false, 0); c.Highest > limit || c.Highest*precision < limit-1 || len(c.Points) > steps {
			t.Errorf("seeded, limit %v: %v in %d steps", limit, c.Highest, len(c.Points))
		}
	}
	if c := searched(unseeded, 3100, true, 0); c.Highest != 2828 || c.Failed != 3363 {
		t.Errorf("hurried: %v, fails at %v", c.Highest, c.Failed)
	}
	if c := searched(unseeded, 1, false, 0); c.Highest != 0 {
		t.Errorf("a server that sustains nothing: %v", c.Highest)
	}
	if c := searched(unseeded, 1e12, false, 0); c.Highest < maxRate || c.Failed != 0 {
		t.Errorf("a server that sustains everything: %v", c.Highest)
	}
}

// FLEETLOAD-3.
func TestOneStallDoesNotEndASearch(t *testing.T) {
	const limit = 9000
	for stall := 1; stall <= 10; stall++ {
		for hurried, within := range map[bool]float64{false: precision, true: roughPrecision} {
			if c := searched(unseeded, limit, hurried, stall); c.Highest*within < limit-1 {
				t.Errorf("a stall in step %d, hurried %t: %v", stall, hurried, c.Highest)
			}
		}
	}
}

func TestSearchSlowsDownNearTheLimit(t *testing.T) {
	var c Curve
	c.add(Point{Rate: 1000, Questions: Latency{P99: questionLimit / 2}})
	if got := c.nextRate(unseeded, false); got != 1414 {
		t.Errorf("the next rate is %v", got)
	}
}

func TestTheFirstStumbleIsRepeatedAtOnce(t *testing.T) {
	var c Curve
	for _, want := range []float64{1000, 500} {
		c.add(Point{Rate: 1000, Questions: Latency{P99: time.Second}})
		if got := c.nextRate(unseeded, false); got != want {
			t.Errorf("after %d stumbles: %v, want %v", len(c.Points), got, want)
		}
	}
}

// FLEETLOAD-2.
func TestAFaultOrALateKindFailsARate(t *testing.T) {
	for _, p := range []Point{
		{Missing: 1},
		{Unanswered: 1},
		{Repeated: 1},
		{Disordered: 1},
		{Foreign: 1},
		{Corrupt: 1},
		{ConnsLost: 1},
		{Routine: Latency{P99: routineLimit}},
		{Questions: Latency{P99: questionLimit}},
		{SecondFleet: Sample{P99: questionLimit}},
	} {
		if p.sustained() {
			t.Errorf("sustained: %+v", p)
		}
		if wrong := p.Repeated+p.Disordered+p.Foreign+p.Corrupt > 0; wrong != (p.check() != nil) {
			t.Errorf("%v: %+v", p.check(), p)
		}
	}
}
