package aep

import "testing"

// Covers R1602.
func TestOnlyRecentReloadsThatEvictCount(t *testing.T) {
	f := func(name string, counts reloadCounts, want float64) {
		t.Helper()
		var w reloadWindow
		for range reloadSamples {
			if got := w.observe(counts); got != want {
				t.Fatalf("%s: %v, want %v", name, got, want)
			}
		}
		if got := w.observe(counts); got != 0 {
			t.Errorf("%s: still %v when it is over", name, got)
		}
	}
	f("too many sessions", reloadCounts{events: 8000, reloaded: 4000, evicted: 4100}, 0.5)
	f("after a start", reloadCounts{events: 8000, reloaded: 8000}, 0)
	f("new sessions evict finished ones", reloadCounts{events: 8000, evicted: 8000}, 0)
	f("nearly idle", reloadCounts{events: 5, reloaded: 5, evicted: 5}, 0)
	f("only claims", reloadCounts{reloaded: 2000, evicted: 2000}, 1)
}
