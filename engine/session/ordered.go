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

// point is the place of an entry in the order (SESSION-2). With pos 0 it names no entry.
type point struct {
	stream.Sequence
	pos stream.Pos
}

func pointOf(e *stream.Entry) point { return point{e.Sequence, e.Pos()} }

func (p point) isNone() bool { return p.pos == 0 }

// below reports whether p is strictly below q.
func (p point) below(q point) bool {
	switch p.Compare(q.Sequence) {
	case -1:
		return true
	case 0:
		return p.pos < q.pos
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

	inBlocks    int   // how many of count are in packed chunks
	packedBytes int64 // see Buffers.PackedBytes
}

// place is an index into the list. Slot len() of a chunk is the same place
// as slot 0 of the next one.
type place struct{ chunk, slot int }

// first returns the lowest point, or none.
func (o *ordered) first() point {
	if o.count == 0 {
		return point{}
	}
	return o.chunks[0].point(0)
}

// last returns the place of the highest entry. The list must not be empty.
func (o *ordered) last() place { return place{len(o.chunks) - 1, o.tail.len() - 1} }

// above returns the position in the list of the first slot that sorts after p. If that
// slot begins a chunk, the position is given as the end of the previous chunk, if there
// is one. The list must not be empty.
func (o *ordered) above(p point) place {
	c := len(o.chunks) - 1
	if !p.below(o.top) {
		return place{c, o.tail.len()}
	}
	c = searchFromEnd(c+1, func(i int) bool { return p.below(o.chunks[i].point(0)) })
	if c == 0 {
		return place{}
	}
	in := o.chunks[c-1]
	return place{c - 1, searchFromEnd(in.len(), func(i int) bool { return p.below(in.point(i)) })}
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
	if at.slot == o.chunks[at.chunk].len() {
		at = place{at.chunk + 1, 0}
	}
	if at.chunk == len(o.chunks) {
		return at, false
	}
	return at, o.chunks[at.chunk].point(at.slot) == p
}

// insert adds s at its place. No slot has the same point.
func (o *ordered) insert(s slot) {
	if o.count == 0 {
		o.tail = newChunk(firstSlots)
		o.chunks = append(o.chunks, o.tail)
	}
	c, p := o.tail, pointOf(s.entry)
	at := place{len(o.chunks) - 1, c.len()}
	if o.count == 0 || o.top.below(p) {
		o.top = p
	} else {
		at = o.above(p)
		c = o.chunks[at.chunk]
		o.mixed = true
	}
	// An entry that goes into a block is never packed, so a block at an end of the list takes none.
	if (c.block != nil && o.isEnd(at)) || !c.reserve(at.slot) {
		c, at.slot = o.split(at)
		o.tail = o.chunks[len(o.chunks)-1]
	}
	c.insert(at.slot, s)
	o.count++
	if c.block != nil {
		o.inBlocks++
	}
}

// isEnd reports whether a place is before or after all entries.
func (o *ordered) isEnd(at place) bool {
	return at == place{} || at == place{len(o.chunks) - 1, o.tail.len()}
}

// split makes room for an insert at a place in a chunk that has none, and returns the chunk and
// the index at which to insert. It normally splits the chunk in half. At either end of
// the list it adds an empty chunk instead, so that inserting in ascending or descending
// order leaves the chunks full.
func (o *ordered) split(at place) (*chunk, int) {
	c := o.chunks[at.chunk]
	if !o.isEnd(at) {
		half := c.len() / 2
		right := c.splitOff(half)
		o.chunks = slices.Insert(o.chunks, at.chunk+1, right)
		if at.slot <= half {
			return c, at.slot
		}
		return right, at.slot - half
	}
	room := chunkSlots
	if c.block != nil { // the session has been quiet, and may get few more entries
		room = firstSlots
	}
	fresh := newChunk(room)
	if at == (place{}) {
		fresh.slots = fresh.slots[:room]
		fresh.start = room // grows downwards
		o.chunks = slices.Insert(o.chunks, 0, fresh)
	} else {
		o.chunks = append(o.chunks, fresh)
	}
	return fresh, 0
}

// removeFirst takes the lowest entry out, and returns its point, key and SizeBytes. The list is
// not empty.
func (o *ordered) removeFirst() (p point, key Key, sizeBytes int32) {
	c := o.chunks[0]
	if c.block != nil {
		var sl packedSlot
		sl, sizeBytes = c.block.removeFirst()
		p, key = sl.point, sl.key
		o.inBlocks--
		o.packedBytes -= sl.packedBytes()
	} else {
		s := c.slots[c.start]
		p, key = pointOf(s.entry), s.key
		sizeBytes = s.entry.SizeBytes
		c.slots[c.start] = slot{}
		c.start++
	}
	o.count--
	switch {
	case o.count == 0:
		*o = ordered{}
	case c.len() == 0:
		o.chunks = slices.Delete(o.chunks, 0, 1)
	}
	return p, key, sizeBytes
}

// firstBefore returns the first entry, starting at place at, whose log position is
// below before: its place and its point, which may be none. Chunks that hold only
// later entries are skipped whole.
func (o *ordered) firstBefore(at place, before stream.Pos) (place, point) {
	for ; at.chunk < len(o.chunks); at = (place{at.chunk + 1, 0}) {
		c := o.chunks[at.chunk]
		if c.low >= before {
			continue
		}
		for ; at.slot < c.len(); at.slot++ {
			if p := c.point(at.slot); p.pos < before {
				return at, p
			}
		}
	}
	return at, point{}
}

// lastBefore returns the highest point whose position is below before, or none.
func (o *ordered) lastBefore(before stream.Pos) point {
	for _, c := range slices.Backward(o.chunks) {
		if c.low >= before {
			continue
		}
		for i := c.len() - 1; i >= 0; i-- {
			if p := c.point(i); p.pos < before {
				return p
			}
		}
	}
	return point{}
}

// equal yields the places and points of the entries at seq, in arrival order.
func (o *ordered) equal(seq stream.Sequence) iter.Seq2[place, point] {
	return func(yield func(place, point) bool) {
		for at, _ := o.find(point{seq, 1}); at.chunk < len(o.chunks); at = (place{at.chunk + 1, 0}) {
			for c := o.chunks[at.chunk]; at.slot < c.len(); at.slot++ {
				if p := c.point(at.slot); p.Sequence != seq || !yield(at, p) {
					return
				}
			}
		}
	}
}

// arrived considers the entries with from <= Pos < before. It returns the one that
// arrived first and the one with the lowest sequence, or none. If all entries arrived
// in order, it uses binary search. Otherwise it scans, and scanned counts the chunks
// and slots examined.
func (o *ordered) arrived(from, before stream.Pos) (first, lowest point, scanned int) {
	if !o.mixed {
		i := sort.Search(len(o.chunks), func(i int) bool { return o.chunks[i].high >= from })
		if i == len(o.chunks) {
			return point{}, point{}, 0
		}
		c := o.chunks[i]
		p := c.point(sort.Search(c.len(), func(i int) bool { return c.point(i).pos >= from }))
		if p.pos >= before {
			return point{}, point{}, 0
		}
		return p, p, 0
	}
	for _, c := range o.chunks {
		if c.high < from || c.low >= before {
			continue
		}
		scanned += c.len()
		for i := range c.len() {
			if p := c.point(i); from <= p.pos && p.pos < before {
				first, before = p, p.pos
				if lowest.isNone() {
					lowest = first
				}
			}
		}
	}
	return first, lowest, scanned + len(o.chunks)
}
