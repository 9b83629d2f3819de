package session

import (
	"iter"
	"slices"
	"sort"

	"github.com/sluice-relay/sluice/engine/stream"
)

// chunkSlots is the most entries in one chunk of a session's sorted list. An insert out
// of order moves the slots of at most one chunk, 6 KiB. A list of 10,000 entries has 40
// to 80 chunks.
const chunkSlots = 256

// firstSlots is the initial capacity of a session's first chunk, which doubles as it
// fills. It is small because a relay with many sessions has mostly short ones.
const firstSlots = 4

// slot is one held entry and the key it is deduped on.
type slot struct {
	entry *stream.Entry
	key   Key
}

// point is the place of an entry in the order (SESSION-2).
type point struct {
	stream.Sequence
	pos stream.Pos
}

func pointOf(e *stream.Entry) point { return point{e.Sequence, e.Pos()} }

// below reports whether p is strictly below the point of e.
func (p point) below(e *stream.Entry) bool {
	switch p.Compare(e.Sequence) {
	case -1:
		return true
	case 0:
		return p.pos < e.Pos()
	}
	return false
}

// ordered is the list of a session's entries, one to a slot, sorted by (Sequence, Pos)
// (SESSION-2) and stored in chunks. Search is binary, appending and removing the first
// slot take constant time, and any other insert moves at most one chunk. With a single
// slice, each event of a batch in descending order would move all the others (R470).
type ordered struct {
	chunks []*chunk // none is empty
	// tail is the last chunk, and top the sort key of its last slot. They are cached
	// here so that an append need not read the previous slot or entry, which have
	// usually left the processor's cache by then.
	tail  *chunk
	top   point
	count int
	mixed bool // an entry was inserted below another: Pos may not ascend
}

// place is an index into the list. Slot len(live) of a chunk is the same place
// as slot 0 of the next one.
type place struct{ chunk, slot int }

// first returns the lowest slot, nil if there is none.
func (o *ordered) first() *slot {
	if o.count == 0 {
		return nil
	}
	return &o.chunks[0].live()[0]
}

// last returns the highest slot, nil if there is none.
func (o *ordered) last() *slot {
	if o.count == 0 {
		return nil
	}
	return &o.tail.slots[len(o.tail.slots)-1]
}

// above returns the position in the list of the first slot that sorts after p. If that
// slot begins a chunk, the position is given as the end of the previous chunk, if there
// is one. The list must not be empty.
func (o *ordered) above(p point) place {
	c := len(o.chunks) - 1
	if !p.below(o.last().entry) {
		return place{c, len(o.tail.live())}
	}
	c = searchFromEnd(c+1, func(i int) bool { return p.below(o.chunks[i].live()[0].entry) })
	if c == 0 {
		return place{}
	}
	live := o.chunks[c-1].live()
	return place{c - 1, searchFromEnd(len(live), func(i int) bool { return p.below(live[i].entry) })}
}

// searchFromEnd is like sort.Search, but searches backwards from n in doubling steps.
// An out-of-order entry usually belongs near the end, because concurrent requests
// overtake each other by only a few entries. A plain binary search would read old
// entries, which are not in the processor's cache.
func searchFromEnd(n int, f func(int) bool) int {
	step := 1
	for ; step <= n && f(n-step); step *= 2 {
		n -= step
	}
	low := max(n-step+1, 0)
	return low + sort.Search(n-low, func(i int) bool { return f(low + i) })
}

// find returns the place of the first slot at or above p, and whether that one
// is the entry at p itself.
func (o *ordered) find(p point) (place, bool) {
	if o.count == 0 {
		return place{}, false
	}
	at := o.above(point{p.Sequence, p.pos - 1})
	if at.slot == len(o.chunks[at.chunk].live()) {
		at = place{at.chunk + 1, 0}
	}
	if at.chunk == len(o.chunks) {
		return at, false
	}
	return at, pointOf(o.chunks[at.chunk].live()[at.slot].entry) == p
}

// insert adds s at its place. No slot has the same point.
func (o *ordered) insert(s slot) {
	if o.count == 0 {
		o.tail = newChunk(firstSlots)
		o.chunks = append(o.chunks, o.tail)
	}
	c := o.tail
	at := place{len(o.chunks) - 1, len(c.live())}
	if o.count == 0 || o.top.below(s.entry) {
		o.top = pointOf(s.entry)
	} else {
		at = o.above(pointOf(s.entry))
		c = o.chunks[at.chunk]
		o.mixed = true
	}
	if !c.reserve(at.slot) {
		c, at.slot = o.split(at)
		o.tail = o.chunks[len(o.chunks)-1]
	}
	c.insert(at.slot, s)
	o.count++
}

// split makes room for an insert at a place in a full chunk, and returns the chunk and
// the index at which to insert. It normally splits the chunk in half. At either end of
// the list it adds an empty chunk instead, so that inserting in ascending or descending
// order leaves the chunks full.
func (o *ordered) split(at place) (*chunk, int) {
	c := o.chunks[at.chunk]
	live := c.live()
	switch {
	case at.chunk == len(o.chunks)-1 && at.slot == len(live):
		fresh := newChunk(chunkSlots)
		o.chunks = append(o.chunks, fresh)
		return fresh, 0
	case at == place{}:
		fresh := newChunk(chunkSlots)
		fresh.slots = fresh.slots[:chunkSlots]
		fresh.start = chunkSlots // grows downwards
		o.chunks = slices.Insert(o.chunks, 0, fresh)
		return fresh, 0
	}
	half := len(live) / 2
	right := newChunk(chunkSlots)
	right.slots = append(right.slots, live[half:]...)
	clear(live[half:])
	c.slots = c.slots[:c.start+half]
	c.low, right.low = c.lowest(), right.lowest()
	c.high, right.high = c.highest(), right.highest()
	o.chunks = slices.Insert(o.chunks, at.chunk+1, right)
	if at.slot <= half {
		return c, at.slot
	}
	return right, at.slot - half
}

// removeFirst takes the lowest slot out. The list is not empty.
func (o *ordered) removeFirst() slot {
	c := o.chunks[0]
	s := c.slots[c.start]
	c.slots[c.start] = slot{}
	c.start++
	o.count--
	switch {
	case o.count == 0:
		*o = ordered{}
	case c.start == len(c.slots):
		o.chunks = slices.Delete(o.chunks, 0, 1)
	}
	return s
}

// firstBefore returns the first entry, starting at place at, whose log position is
// below before, and its place. It returns nil if there is none. Chunks that hold only
// later entries are skipped whole.
func (o *ordered) firstBefore(at place, before stream.Pos) (place, *stream.Entry) {
	for ; at.chunk < len(o.chunks); at = (place{at.chunk + 1, 0}) {
		c := o.chunks[at.chunk]
		if c.low >= before {
			continue
		}
		for live := c.live(); at.slot < len(live); at.slot++ {
			if e := live[at.slot].entry; e.Pos() < before {
				return at, e
			}
		}
	}
	return at, nil
}

// lastBefore returns the highest entry whose position is below before, nil if
// there is none.
func (o *ordered) lastBefore(before stream.Pos) *stream.Entry {
	for _, c := range slices.Backward(o.chunks) {
		if c.low >= before {
			continue
		}
		for _, s := range slices.Backward(c.live()) {
			if s.entry.Pos() < before {
				return s.entry
			}
		}
	}
	return nil
}

// equal yields the slots at seq, in arrival order.
func (o *ordered) equal(seq stream.Sequence) iter.Seq[slot] {
	return func(yield func(slot) bool) {
		for at, _ := o.find(point{seq, 1}); at.chunk < len(o.chunks); at = (place{at.chunk + 1, 0}) {
			for _, s := range o.chunks[at.chunk].live()[at.slot:] {
				if s.entry.Sequence != seq || !yield(s) {
					return
				}
			}
		}
	}
}

// arrived considers the entries with from <= Pos < before. It returns the one that
// arrived first and the one with the lowest sequence, or nil if there are none. If all
// entries arrived in order, it uses binary search. Otherwise it scans, and scanned
// counts the chunks and slots examined.
func (o *ordered) arrived(from, before stream.Pos) (first, lowest *stream.Entry, scanned int) {
	if !o.mixed {
		c := sort.Search(len(o.chunks), func(i int) bool { return o.chunks[i].high >= from })
		if c == len(o.chunks) {
			return nil, nil, 0
		}
		live := o.chunks[c].live()
		e := live[sort.Search(len(live), func(i int) bool { return live[i].entry.Pos() >= from })].entry
		if e.Pos() >= before {
			return nil, nil, 0
		}
		return e, e, 0
	}
	for _, c := range o.chunks {
		if c.high < from || c.low >= before {
			continue
		}
		scanned += len(c.live())
		for _, s := range c.live() {
			if p := s.entry.Pos(); from <= p && p < before {
				first, before = s.entry, p
				if lowest == nil {
					lowest = first
				}
			}
		}
	}
	return first, lowest, scanned + len(o.chunks)
}
