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

	var page strings.Builder
	if err := r.WriteMarkdown(&page); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| 9000 (4000 to 12000) | 6000 (5000 to 6000) | 1.50x (0.80x to 2.00x) | at least 1.50x | 2 of 3 rounds |",
		"| 1.50x (1.50x to 1.50x) | at most 1.15x | 0 of 3 rounds |",
		"| 0.50x (0.50x to 0.50x) | at most 0.60x | 3 of 3 rounds |",
		"| Sluice with WebSockets | 6000 (4000 to 8100) | 9000 (4000 to 12000) | 0.90x (0.50x to 1.00x) | at least 0.90x | 2 of 3 rounds |",
		"filled all cores for sluice-delay-deployed in round 3",
		"The client may be the limit for sluice-delay-deployed in round 2",
	} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("want %q:\n%s", want, &page)
		}
	}
	for _, unwanted := range []string{"limit for bun", "cores at 200", "in memory"} {
		if strings.Contains(page.String(), unwanted) {
			t.Errorf("has %q:\n%s", unwanted, &page)
		}
	}
}
