package history

import (
	"strconv"
	"testing"
)

// Covers R840.
func TestPreviousBatchOfASession(t *testing.T) {
	var x index
	x.reset(State{First: 1, MaxBytes: 1}, false, nil)
	const batches, sessions = 40 * segmentPairs, 100
	for n := range uint64(batches) {
		x.add(Cursor{Batch: n + 1}, []Record{{Session: strconv.Itoa(int(n+1) % sessions)}})
	}
	if x.floor == 1 {
		t.Fatal("the index is not at its bound")
	}
	for to := uint64(sessions); to <= batches; to += 97 {
		want, wantKnown := to-to%sessions, true
		if want < x.floor {
			want, wantKnown = min(to, x.floor-1), false
		}
		if got, known := x.previous("0", 1, to); got != want || known != wantKnown {
			t.Fatalf("up to %d: got %d, %t; want %d, %t", to, got, known, want, wantKnown)
		}
	}
}
