package doctor

import (
	"fmt"
	"strings"
	"testing"
)

// Covers R3526.
func TestTooManyFleetsNameTheirLimit(t *testing.T) {
	f := func(fleets, limit, refused float64, want Verdict) {
		t.Helper()
		got := judgeMetrics(map[string]float64{"sluice_fleets": fleets, "sluice_fleets_limit": limit, "sluice_fleets_refused_total": refused})
		if got.verdict != want || strings.Contains(fmt.Sprint(got), "max_fleets") != (want != OK) {
			t.Errorf("%v of %v fleets, %v refused: %+v", fleets, limit, refused, got)
		}
	}
	f(0, 0, 0, OK) // an older relay
	f(8, 10, 0, OK)
	f(10, 10, 0, Warn)
	f(10, 10, 3, Fail)
	f(10, 100, 3, OK) // the limit was raised
}
