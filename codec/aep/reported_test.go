package aep

import "testing"

// R1240
func TestOnlyReportsGoesByTheSuffix(t *testing.T) {
	for session, want := range map[string]bool{"s.otel": true, "s": false, ".otel": false, "s.otel.1": false, "hotel": false} {
		if OnlyReports(session) != want {
			t.Errorf("OnlyReports(%q) = %t", session, !want)
		}
	}
}
