package doctor

import (
	"strings"
	"testing"
)

// Covers R1921.
func TestDoctorAdvisesALongerDrain(t *testing.T) {
	f := func(metrics string, v Verdict, text string) {
		t.Helper()
		d := &doctor{metrics: readMetrics("sluice_connections 500000\n" + metrics)}
		if got := d.checkDrain(t.Context()); got.verdict != v || !strings.Contains(got.seen+" "+got.advice, text) {
			t.Errorf("%q: %+v, want %s and %q", metrics, got, v, text)
		}
	}
	f("sluice_drain_seconds 0\nsluice_drain_needed_seconds 0", OK, "SLUICE_DRAIN=0s is enough")
	f("sluice_drain_seconds 10\nsluice_drain_needed_seconds 8.9", OK, "SLUICE_DRAIN=10s is enough")
	f("sluice_drain_seconds 0.5\nsluice_drain_needed_seconds 8.2", Warn, "SLUICE_DRAIN=0.5s is too short to close 500000 connections")
	f("sluice_drain_seconds 0\nsluice_drain_needed_seconds 8.2", Warn, "set SLUICE_DRAIN=9s")
	f("", Skip, "does not estimate")
}
