package postings

import "slices"

// lookupsPerTest is about how many keys can be looked up in the time that it
// takes to fetch one event and test it against a filter.
const lookupsPerTest = 16

// List is an inverted index of one block of events: for each key, it lists the offsets
// within the block of the events that have that key. It is immutable and refers to no
// event. Any goroutine.
type List struct {
	keys    keyTable
	starts  []uint32 // key number n has offsets[starts[n]:starts[n+1]]
	offsets []uint16
	unkeyed []uint16 // candidates for every filter
	events  int      // the last offset plus 1
}

// Bytes returns the memory that the list takes.
func (l *List) Bytes() int {
	const header = 128
	return header + 8*cap(l.keys.keys) + 4*(cap(l.keys.slots)+cap(l.starts)) + 2*(cap(l.offsets)+cap(l.unkeyed))
}

// Select appends to dst the offsets, not below from, of the events that a filter may
// match: ascending, and each once. candidates describes the filter as sets of keys. A
// matching event has a key from each set, so it is enough to use the set that selects the
// fewest events.
//
// If served is false, nothing is appended and the reader must test every event:
// the filter has no sets, or so many keys that testing is cheaper.
func (l *List) Select(dst []uint16, candidates [][]uint64, from int) (offsets []uint16, served bool) {
	if len(candidates) == 0 {
		return dst, false
	}
	if from >= l.events {
		return dst, true
	}
	keys, served := l.rarest(candidates)
	if !served {
		return dst, false
	}
	start := len(dst)
	dst = appendFrom(dst, l.unkeyed, from)
	for _, key := range keys {
		dst = appendFrom(dst, l.run(key), from)
	}
	if len(keys) > 1 || len(l.unkeyed) > 0 {
		slices.Sort(dst[start:])
		dst = dst[:start+len(slices.Compact(dst[start:]))]
	}
	return dst, true
}

// rarest returns, of a filter's sets of search keys, the one that selects the fewest
// events. It starts with the set that has the fewest keys, and skips any set whose
// lookups would cost more than testing the events of the best set so far against the
// filter. ok is false if even the first set costs more than testing every event.
func (l *List) rarest(sets [][]uint64) (keys []uint64, ok bool) {
	shortest := 0
	for i := range sets {
		if len(sets[i]) < len(sets[shortest]) {
			shortest = i
		}
	}
	keys = sets[shortest]
	if len(keys) > l.events*lookupsPerTest {
		return nil, false
	}
	if len(sets) == 1 {
		return keys, true
	}
	fewest := l.count(keys)
	for i, set := range sets {
		if i == shortest || len(set) > fewest*lookupsPerTest {
			continue
		}
		if n := l.count(set); n < fewest {
			keys, fewest = set, n
		}
	}
	if fewest == 0 {
		return nil, true
	}
	return keys, true
}

func (l *List) count(keys []uint64) (postings int) {
	for _, key := range keys {
		postings += len(l.run(key))
	}
	return postings
}

// run returns the offsets of the events that have a key.
func (l *List) run(key uint64) []uint16 {
	n := l.keys.find(key)
	if n < 0 {
		return nil
	}
	return l.offsets[l.starts[n]:l.starts[n+1]]
}

// appendFrom appends the offsets of an ascending run that are not below from.
func appendFrom(dst, run []uint16, from int) []uint16 {
	if len(run) == 0 {
		return dst
	}
	i, _ := slices.BinarySearch(run, uint16(max(from, 0)))
	return append(dst, run[i:]...)
}
