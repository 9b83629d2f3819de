package store

import (
	"slices"
	"testing"
)

// Covers R1804.
func TestOnlyAFleetFarAboveTheOthersIsNoisy(t *testing.T) {
	f := func(seconds int, events []int, want ...int) {
		t.Helper()
		var d noiseDetector
		windows := make([]admissionWindow, len(events))
		for i, n := range events {
			d.addLocked(&windows[i], n)
		}
		var got []int
		for i := range windows {
			d.judgeLocked(&windows[i])
		}
		for i := range seconds * len(windows) {
			d.decayLocked(&windows[i%len(windows)])
		}
		for i := range windows {
			if windows[i].noisy {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("of %v, %v are noisy after %d s, want %v", events, got, seconds, want)
		}
	}
	f(0, []int{5000, 5000, 4000})
	f(0, []int{100, 1})
	f(0, []int{5000, 50}, 0)
	f(0, []int{5000, 5000, 50, 50, 50, 50, 50, 50}, 0, 1)
	f(6, []int{5000, 50})
}
