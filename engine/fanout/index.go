package fanout

import (
	"maps"
	"math"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Selector decides which entries a subscription gets. Implementations are
// immutable; the methods may be called by any goroutine.
type Selector interface {
	// Match reports whether the event is selected. It allocates nothing.
	Match(stream.Event) bool
	// Candidates returns the sets of keys (hashes of attribute values) under which the selector
	// may be indexed, most selective first. A matching event has at least one key from each
	// set. With no sets, the selector is tried on every event. It is also called while events are
	// matched, if many have missed the selector.
	Candidates() [][]uint64
	// Canonical returns a text that equal selectors share.
	Canonical() string
}

// Index finds the subscriptions that an event may match without trying them all. Each is stored
// under the keys (hashes of the accepted values) of one equality test in its filter. Add chooses
// the test, and Missed corrects a bad choice. The zero value is empty. It is not safe for
// concurrent use.
type Index[T any] struct {
	byKey   map[uint64][]indexSlot[T]
	bloom   bloom          // the keys of byKey
	scan    []indexSlot[T] // items without keys, candidates for every event
	lookups uint64
	excused int // how many further misses of the last Lookup do not count

	keys  []uint64 // scratch
	found []T      // result of the last Lookup
}

// IndexItem is the handle with which a value is removed from an Index.
type IndexItem[T any] struct {
	value T
	seen  uint64   // the last lookup that returned it
	keys  []uint64 // empty if it is scanned or matches nothing
	at    []int    // at[i] is its offset in the bucket of keys[i]
	scan  bool     // it is in the scan list, at at[0]

	// These fit into the padding after scan. See index_refile.go.
	refiled  uint8  // how often its patience has run out
	set      uint8  // the index of keys among the candidate sets
	firstSet uint8  // the one that Add chose
	patience uint32 // misses until it is refiled; 0 if it has no other set
}

// indexSlot is an item's place in the bucket of item.keys[key].
type indexSlot[T any] struct {
	item *IndexItem[T]
	key  int
}

// Add stores v under the candidate set whose buckets are the least crowded. See
// Selector.Candidates.
func (x *Index[T]) Add(v T, candidates [][]uint64) *IndexItem[T] {
	it := &IndexItem[T]{value: v}
	if len(candidates) == 0 {
		it.scan, it.at = true, []int{len(x.scan)}
		x.scan = append(x.scan, indexSlot[T]{it, 0})
		return it
	}
	best, least := 0, math.MaxInt
	for set, keys := range candidates {
		if cost := x.cost(keys); cost < least {
			best, least = set, cost
		}
	}
	x.file(it, candidates, best)
	it.firstSet = it.set
	it.renewPatience(candidates)
	return it
}

// file puts an item into the buckets of candidates[set].
func (x *Index[T]) file(it *IndexItem[T], candidates [][]uint64, set int) {
	if x.byKey == nil {
		x.byKey = make(map[uint64][]indexSlot[T])
	}
	it.set = uint8(set) // if it wraps, the item only tries its sets in another order
	it.keys = slices.Clone(candidates[set])
	slices.Sort(it.keys)
	it.keys = slices.Compact(it.keys)
	it.at = make([]int, len(it.keys))
	for i, k := range it.keys {
		it.at[i] = len(x.byKey[k])
		x.byKey[k] = append(x.byKey[k], indexSlot[T]{it, i})
		if it.at[i] == 0 && !x.bloom.add(k) {
			x.bloom.rebuild(maps.Keys(x.byKey), len(x.byKey))
		}
	}
}

func (x *Index[T]) cost(keys []uint64) int {
	c := len(keys) / 16
	for _, k := range keys {
		c += len(x.byKey[k])
	}
	return c
}

// Remove removes an item that Add returned. Call it at most once per item.
func (x *Index[T]) Remove(it *IndexItem[T]) {
	x.found = nil // it would keep the value alive, and a caller may still be reading it
	x.unfile(it)
}

func (x *Index[T]) unfile(it *IndexItem[T]) {
	if it.scan {
		x.scan = removeSlot(x.scan, it.at[0])
	}
	for i, k := range it.keys {
		if b := removeSlot(x.byKey[k], it.at[i]); len(b) > 0 {
			x.byKey[k] = b
			continue
		}
		delete(x.byKey, k)
		x.bloom.drop()
		if len(x.byKey) == 0 {
			x.byKey, x.bloom = nil, bloom{}
		}
	}
}

func removeSlot[T any](b []indexSlot[T], at int) []indexSlot[T] {
	last := len(b) - 1
	b[at] = b[last]
	b[at].item.at[b[at].key] = at
	b[last] = indexSlot[T]{}
	return b[:last]
}

// Empty reports whether no event has a candidate.
func (x *Index[T]) Empty() bool { return len(x.byKey) == 0 && len(x.scan) == 0 }

// Lookup returns the values that may match the event, each once; the caller
// still has to apply their filters. The slice belongs to the caller until the
// next Lookup, and Add, Missed and Remove do not change it.
func (x *Index[T]) Lookup(event interface{ AppendKeys([]uint64) []uint64 }) []T {
	x.found = x.found[:0]
	for _, s := range x.scan {
		x.found = append(x.found, s.item.value)
	}
	if len(x.byKey) == 0 {
		return x.found
	}
	x.lookups++
	x.excused = freeMisses
	x.keys = event.AppendKeys(x.keys[:0])
	for _, k := range x.keys {
		if !x.bloom.has(k) {
			continue
		}
		for _, s := range x.byKey[k] {
			if s.item.seen != x.lookups {
				s.item.seen = x.lookups
				x.found = append(x.found, s.item.value)
			}
		}
	}
	return x.found
}
