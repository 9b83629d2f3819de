package history

import "testing"

// Covers R3547.
func TestOnlyAnErasureNeedsTheSecondVersion(t *testing.T) {
	var p packer
	for _, kind := range []Kind{KindErase, KindEvent, KindTransient, KindDelete} {
		p.add(&Record{Kind: kind, Fleet: "blue"})
		want := byte(1)
		if kind == KindErase {
			want = 2
		}
		if got := p.finish(header{}).Data[0]; got != want {
			t.Errorf("kind %d has version %d, want %d", kind, got, want)
		}
	}
}

// Covers R3543.
func TestErasuresAreOrderedDespiteClocksAndLogs(t *testing.T) {
	first := Erasure{Batch: 10, Millis: 1000, LatestMillis: 1000}
	f := func(name string, earlier, later Erasure) {
		if !later.Follows(earlier) || earlier.Follows(later) || later.Follows(later) {
			t.Errorf("%s: %v must follow %v, and only that", name, later, earlier)
		}
	}
	f("the first", Erasure{}, first)
	f("the same millisecond", first, Erasure{Batch: 11, Millis: 1000, LatestMillis: 1000})
	f("a clock that is behind", first, Erasure{Batch: 11, Millis: 900, LatestMillis: 1000})
	f("a new log", first, Erasure{Batch: 2, Millis: 2000, LatestMillis: 2000})
}
