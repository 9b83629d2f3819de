package report

import (
	"testing"
	"time"
)

func TestSideBySide(t *testing.T) {
	t.Parallel()
	results := []Result{
		result("s", "sluice", 1, 100, 1, time.Second), result("s", "bun", 1, 200, 1, time.Second),
		{Scenario: "s", Title: "a scenario", Target: "nats", Round: 1, Skipped: true, Note: "overloaded"},
		result("s", "sluice", 2, 300, 1, time.Second), result("s", "bun", 2, 200, 1, time.Second),
	}
	want := "\n## `s`: a scenario\n\n" + `| Server | CPU per delivery | against bun | Left out |
| --- | --- | --- | --- |
| sluice | 200 ns (100 ns to 300 ns) | 1.00x (0.50x to 1.50x) |  |
| bun | 200 ns (200 ns to 200 ns) | - |  |
| nats | - | - | round 1: overloaded |
`
	if got := SideBySide(results, "s", "bun", CPUPerDelivery); got != want {
		t.Errorf("got%swant%s", got, want)
	}
	if got := SideBySide(results, "other", "bun", CPUPerDelivery); got != "" {
		t.Errorf("a scenario that did not run has%s", got)
	}
}
