package summary

import "testing"

// Covers R1713.
func TestOwnerSources(t *testing.T) {
	for session, want := range map[string][2]string{
		"a": {}, "a.": {}, ".2": {}, "a.1": {}, "a.02": {}, "a.2x": {}, "a.otel": {}, "a.99999999999": {},
		"a.2": {"a"}, "a.b.2": {"a.b"}, "a.3": {"a.2", "a"}, "a.10": {"a.9", "a"},
	} {
		if got := OwnerSources(session); got != [3]string{session, want[0], want[1]} {
			t.Errorf("%q: %q, want %q after it", session, got, want)
		}
	}
}
