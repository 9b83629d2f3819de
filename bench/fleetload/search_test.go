package fleetload

import (
	"strings"
	"testing"
	"time"
)

// searched returns the curve of a server that sustains rates up to limit.
func searched(server string, limit float64, hurried bool) *Curve {
	c := &Curve{Server: server}
	for rate := c.nextRate(commonRate, hurried); rate > 0; rate = c.nextRate(commonRate, hurried) {
		p := Point{Rate: rate, ServerCores: rate / limit}
		if rate > limit {
			p.Questions = Latency{P50: time.Second, P99: time.Second}
		}
		c.add(p)
	}
	return c
}

func TestSearchFindsTheLimitInFewSteps(t *testing.T) {
	for _, limit := range []float64{700, 999, 1000, 3100, 9000} {
		if c := searched("", limit, false); c.Highest > limit || c.Highest*precision < limit || len(c.Points) > 9 {
			t.Errorf("limit %v: %v in %d steps", limit, c.Highest, len(c.Points))
		}
	}
	if c := searched("", 3100, true); c.Highest != 2000 || c.Failed != 4000 {
		t.Errorf("hurried: %v, fails at %v", c.Highest, c.Failed)
	}
	if c := searched("", 1, false); c.Highest != 0 {
		t.Errorf("a server that sustains nothing: %v", c.Highest)
	}
	if c := searched("", 1e12, false); c.Highest < maxRate || c.Failed != 0 {
		t.Errorf("a server that sustains everything: %v", c.Highest)
	}
}

func TestSearchSlowsDownNearTheLimit(t *testing.T) {
	var c Curve
	if c.add(Point{Rate: 1000, Questions: Latency{P99: questionLimit / 2}}); c.nextRate(1000, false) != 1414 {
		t.Errorf("the next rate is %v", c.nextRate(1000, false))
	}
}

func TestOnlyTheFirstStumbleIsRepeated(t *testing.T) {
	var c Curve
	stumble := Point{Rate: 1000, Questions: Latency{P99: time.Second}}
	for _, want := range []float64{1000, 500} {
		if c.add(stumble); c.nextRate(1000, false) != want {
			t.Errorf("after %d stumbles: %v, want %v", len(c.Points), c.nextRate(1000, false), want)
		}
	}
}

// FLEETLOAD-2.
func TestAFaultOrALateKindFailsARate(t *testing.T) {
	for _, p := range []Point{
		{Missing: 1},
		{Repeated: 1},
		{Disordered: 1},
		{Foreign: 1},
		{Corrupt: 1},
		{ConnsLost: 1},
		{Routine: Latency{P99: routineLimit}},
		{Questions: Latency{P99: questionLimit}},
	} {
		if p.sustained() {
			t.Errorf("sustained: %+v", p)
		}
	}
}

func TestReportComparesWithTheBestPeerAsItComes(t *testing.T) {
	r := Results{searched: true, Curves: []*Curve{
		searched("bun", 2000, false), searched("nats", 500, false), searched("bun-delay", 4000, false), searched("sluice-delay", 8000, false),
	}}
	own := r.Curves[3]
	last := &own.Points[len(own.Points)-1]
	last.ClientLag, last.ClientCores = time.Second, 1
	var page strings.Builder
	if err := r.WriteMarkdown(&page); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| Sluice, delay=250ms / Bun | 4.00x | 0.25x | 0.25x |", "/ Bun, delay in JavaScript | 2.00x |",
		"2.00, too late", "The client may be the limit for Sluice",
	} {
		if !strings.Contains(page.String(), want) || strings.Contains(page.String(), "limit for Bun") {
			t.Errorf("want %q:\n%s", want, &page)
		}
	}
}
