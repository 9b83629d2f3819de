package fanout

import (
	"math"
	"slices"
)

// Add can only guess under which of a filter's sets of keys the fewest events will find it. No
// fixed rule guesses well: in ["everybody", me] the shared value may be idle, and in [lobby, mine]
// it may be busy. So an item that many events find and miss moves on to another of its sets.

const (
	// freeMisses is how many candidates may reject an event without consequence. So a filter
	// that is nearly alone under its keys, as with a session of its own, never moves.
	freeMisses = 4
	// A move costs about as much as moveMisses, and keyMisses for each key, which is hashed, sorted
	// and changed in the maps of the index and the router.
	moveMisses = 16
	keyMisses  = 4
	// maxRounds keeps an item's patience from overflowing.
	maxRounds = 32
)

// Missed records that the filter of an item has rejected the event of the last Lookup. After many
// misses it calls candidates for the sets that Add got, and may store the item under another.
// The result of the last Lookup does not change. An index also works without Missed.
func (x *Index[T]) Missed(it *IndexItem[T], event interface{ AppendKeys([]uint64) []uint64 }, candidates func() [][]uint64) {
	if x.countMiss(it) {
		x.refile(it, event, candidates())
	}
}

// countMiss reports whether the item's patience has run out. The caller must then refile it.
func (x *Index[T]) countMiss(it *IndexItem[T]) bool {
	if it.patience == 0 {
		return false
	}
	if x.excused > 0 {
		x.excused--
		return false
	}
	it.patience--
	return it.patience == 0
}

// refile moves an item to the next of its sets that would have spared it the event, and reports
// whether there is one.
//
// Misses pay for this work. The item has had as many as the move costs. And as many further misses
// of this event do not count, so that one event cannot move a whole crowd.
func (x *Index[T]) refile(it *IndexItem[T], event interface{ AppendKeys([]uint64) []uint64 }, candidates [][]uint64) bool {
	if it.refiled < math.MaxUint8 {
		it.refiled++
	}
	defer it.renewPatience(candidates)
	x.excused = moveCost(candidates)
	x.keys = event.AppendKeys(x.keys[:0])
	slices.Sort(x.keys)
	isInEvent := func(key uint64) bool {
		_, found := slices.BinarySearch(x.keys, key)
		return found
	}
	for i := range candidates {
		set := (int(it.set) + 1 + i) % len(candidates)
		if !slices.ContainsFunc(candidates[set], isInEvent) {
			x.unfile(it)
			x.file(it, candidates, set)
			return true
		}
	}
	return false
}

// renewPatience gives the item twice as many misses for each round through its sets. So if events
// miss it under all of them, it moves ever more rarely, and mostly stays where they miss it least.
//
// Back in its first set, it gets twice as many again. Add's guess is good when all sets are busy,
// and equal turns would then cost a quarter more misses than no moves at all.
func (it *IndexItem[T]) renewPatience(candidates [][]uint64) {
	if len(candidates) < 2 {
		return
	}
	doublings := min(int(it.refiled)/len(candidates), maxRounds)
	if it.refiled > 0 && it.set == it.firstSet {
		doublings++
	}
	it.patience = uint32(min(uint64(moveCost(candidates))<<doublings, math.MaxUint32))
}

func moveCost(candidates [][]uint64) int {
	misses := moveMisses
	for _, keys := range candidates {
		misses += keyMisses * len(keys)
	}
	return misses
}
