package fleetload

import (
	"strings"
	"testing"
	"time"
)

func TestGoalsCompareWithTheBetterBunOfEachRound(t *testing.T) {
	r := Results{Shape: shapeOf(StandardConsumers)}
	r.Machine.Cores = 2
	add := func(contestant string, cores, bytes float64, highest ...float64) {
		for i, rate := range highest {
			c := &Curve{Server: contestant, Form: Deployed, Round: i + 1, Fixed: []Point{{Rate: commonRate, ServerCores: cores, BytesPerSecond: bytes}}}
			c.add(Point{Rate: rate})
			c.add(Point{Rate: rate + 1, Missing: 1})
			r.Curves = append(r.Curves, c)
		}
	}
	add(sluiceDelay, 0.3, 40e6, 9000, 12_000, 4000)
	add(bunDelay, 0.4, 80e6, 6000, 6000, 3000)
	add(bunDeflate, 0.2, 30e6, 2000, 2000, 5000)
	add(sluiceSSE, 0.3, 80e6, 8100, 6000, 4000)
	failed := &r.Curves[1].Points[1]
	failed.ClientLag, failed.ClientCores = time.Second, 1
	r.Curves[2].Points[1].ServerCores = 2

	run := finished(&r)
	reportHas(t, run,
		"| 9,000 (4,000 to 12,000) | 6,000 (5,000 to 6,000) | 1.50x (0.80x to 2.00x) | at least 1.50x | 2 of 3 rounds |",
		"WebSockets | 6,000 (4,000 to 8,100) | 9,000 (4,000 to 12,000) | 0.90x (0.50x to 1.00x) | at least 0.90x | 2 of 3 rounds |",
		"| 0.50x | at most 0.60x | 3 of 3 rounds |",
		"| 1.50x | at most 1.15x | 0 of 3 rounds |",
		"Teams, Sluice, round 2: the client may be the limit",
		"Teams, Sluice, round 3: the server and the client filled all cores",
	)
	for _, unwanted := range []string{"bound, round", "Teams at 200", "Teams in memory"} {
		if page := run.Markdown(); strings.Contains(page, unwanted) {
			t.Errorf("has %q:\n%s", unwanted, page)
		}
	}
}
