package postings

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSelect(t *testing.T) {
	var b Builder
	b.Add(0, []uint64{1, 2, 2})
	b.Add(1, []uint64{1, 3})
	b.Add(4, []uint64{1, 2, 3, 0})
	l := b.Build()
	f := func(sets [][]uint64, from int, served bool, want ...uint16) {
		t.Helper()
		got, ok := l.Select([]uint16{9}, sets, from)
		if ok != served || got[0] != 9 || !slices.Equal(got[1:], want) {
			t.Errorf("%v from %d: %v, %v; want 9 and %v, %v", sets, from, got, ok, want, served)
		}
	}
	f(nil, 0, false)
	f([][]uint64{make([]uint64, 1000)}, 0, false)
	f([][]uint64{make([]uint64, 1000), {3}}, 0, true, 1, 4)
	f([][]uint64{{}}, 0, true)
	f([][]uint64{{2}}, 0, true, 0, 4)
	f([][]uint64{{3, 2}}, 0, true, 0, 1, 4)
	f([][]uint64{{1}, {0, 7}}, 0, true, 4)
	f([][]uint64{{1}, {7}}, 0, true)
	f([][]uint64{{1}}, 1, true, 1, 4)
	f([][]uint64{{1}}, MaxEvents, true)

	b.AddUnkeyed(5)
	b.Add(6, []uint64{2})
	b.Add(MaxEvents-1, make([]uint64, MaxKeys+1))
	f([][]uint64{{2}}, 0, true, 0, 4) // the first list has not changed
	l = b.Build()
	f([][]uint64{{2}}, 1, true, 4, 5, 6, MaxEvents-1)
	f([][]uint64{{1}, {7}}, 6, true, MaxEvents-1)

	l = new(Builder).Build()
	f([][]uint64{{1}}, 0, true)
}

func TestSelectReturnsExactlyTheEventsOfOneSet(t *testing.T) {
	var b Builder
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		draw := func(lists int) [][]uint64 {
			all := make([][]uint64, lists)
			for i := range all {
				for range rng.IntN(10) {
					all[i] = append(all[i], rng.Uint64N(1+3*seed))
				}
			}
			return all
		}
		events, sets := draw(1+rng.IntN(300)), draw(1+rng.IntN(3))
		b.Reset()
		for i, keys := range events {
			b.Add(i, keys)
		}
		from := rng.IntN(len(events))
		got, served := b.Build().Select(nil, sets, from)
		explains := func(set []uint64) bool {
			var want []uint16
			for i := from; i < len(events); i++ {
				if slices.ContainsFunc(events[i], func(k uint64) bool { return slices.Contains(set, k) }) {
					want = append(want, uint16(i))
				}
			}
			return slices.Equal(got, want)
		}
		if !served || !slices.ContainsFunc(sets, explains) {
			t.Fatalf("seed %d: %v, %v", seed, got, served)
		}
	}
}
