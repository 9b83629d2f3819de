package session

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/sluice-relay/sluice/engine/postings"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// A block is full at blockEntries entries or blockKeys keys, which bounds the time
	// that finishing it takes. An ordinary event has about 32 keys.
	blockEntries = 4096
	blockKeys    = 32 * blockEntries
	// buildCost is the cost of indexing one entry, in the units of Step.Scanned.
	buildCost = 128
	// buildStep is the cost after which one step of building returns to the caller, so
	// that it does not block an event loop: about 0.1 ms.
	buildStep = 64 * buildCost
	// minIndexBytes is what the index may take however little the buffers hold.
	minIndexBytes = 32 << 10
	// indexIdle is the least time for which an unused index is kept, so that readers
	// which reconnect at about the same time share it.
	indexIdle = 30 * time.Second
)

// index is an inverted index of the buffered entries, in blocks of log positions. It lets
// a reader with a filter skip entries that cannot match; see package postings. Readers
// build it and writers never update it, so a block may list entries that have since been
// dropped (SESSION-7). Between its steps a reader keeps only a log position, so blocks
// may be freed at any time.
type index struct {
	mu sync.Mutex

	// Guarded by mu.
	blocks   []*block    // ascending and disjoint
	building *builder    // the build in progress; any reader that needs a block continues it
	entries  int         // in blocks
	began    stream.Pos  // the log's Next when the first of them was begun
	capped   bool        // TrimIndexTo has stopped its growth
	finds    int         // calls of Find since it was idle
	used     bool        // since idle was set
	idle     *time.Timer // nil while nothing is kept
	offsets  []uint16    // scratch

	// Atomic.
	bytes atomic.Int64 // of blocks
}

// span is the log positions from <= Pos < before.
type span struct{ from, before stream.Pos }

// block lists the entries that were held in a span. It retains no event.
type block struct {
	span
	entries  []indexed // by offset
	postings *postings.List
	small    bool // less than half full
}

type indexed struct {
	session string
	pos     stream.Pos
}

func (k *block) bytes() int64 {
	return int64(k.postings.Bytes() + cap(k.entries)*int(unsafe.Sizeof(indexed{})))
}

// builder indexes the entries that one Merge yields, and divides them into blocks.
type builder struct {
	merge    *Merge
	from     stream.Pos // of the next block
	entries  []indexed
	postings postings.Builder
	keyCount int
	keys     []uint64 // scratch
}

// IndexBytes returns the memory of the index that readers with filters have built. The
// index stops growing at half the size of the buffered entries (Buffers.Bytes) or at
// minIndexBytes, whichever is more, and is freed within a minute of its last use. Any
// goroutine.
func (b *Buffers) IndexBytes() int64 { return b.index.bytes.Load() }

// TrimIndexTo frees the oldest blocks of the index until IndexBytes is at most bytes.
// Readers then test the entries of those blocks one by one. Any goroutine.
func (b *Buffers) TrimIndexTo(bytes int64) {
	x := &b.index
	x.mu.Lock()
	defer x.mu.Unlock()
	for len(x.blocks) > 0 && x.bytes.Load() > bytes {
		x.removeLocked(0)
		x.building, x.capped = nil, true
	}
}

// searchStep advances the search s past one block of the index or, if that block does not
// exist yet, does part of the work of building it. If the index is full, it treats all
// entries of the unindexed range as possible matches instead. It returns the cost, as a
// number of items examined (see Step.Scanned).
func (x *index) searchStep(s *Search) (scanned int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.touchLocked()
	b := s.buffers
	i := x.findLocked(s.left.from)
	if i < len(x.blocks) && x.blocks[i].from <= s.left.from {
		return x.selectLocked(x.blocks[i], s)
	}
	full := x.capped || x.bytes.Load() > max(b.Bytes()/2, minIndexBytes)
	switch {
	case full && b.log.Next()-x.began > stream.Pos(max(x.entries/2, blockEntries)):
		// The index is full, and so many entries have arrived since it was begun that
		// much of it probably lists dropped entries. Discard it. Rebuilding indexes at
		// most twice as many entries as have arrived, so the cost is amortised.
		x.clearLocked()
		return 0
	case full && i < len(x.blocks):
		return s.takeAll(x.blocks[i].from)
	case full:
		return s.takeAll(s.left.before)
	case x.building == nil:
		return x.beginLocked(b, i, s.left.from)
	}
	return x.buildLocked()
}

// findLocked returns the number of the first block that ends after p.
func (x *index) findLocked(p stream.Pos) int {
	return sort.Search(len(x.blocks), func(i int) bool { return x.blocks[i].before > p })
}

// selectLocked moves s past k.
func (x *index) selectLocked(k *block, s *Search) (scanned int) {
	var served bool
	x.offsets, served = k.postings.Select(x.offsets[:0], s.candidates, 0)
	if !served {
		for offset := range k.entries {
			x.offsets = append(x.offsets, uint16(offset))
		}
	}
	for _, offset := range x.offsets {
		if e := k.entries[offset]; s.left.from <= e.pos && e.pos < s.left.before {
			s.add(e.session, span{e.pos, e.pos + 1})
		}
	}
	s.left.from = k.before
	return s.keyCount + len(x.offsets)
}

// beginLocked begins to index the entries from p up to block i, or up to the newest.
func (x *index) beginLocked(b *Buffers, i int, p stream.Pos) (scanned int) {
	// Round the start down to a block boundary. Otherwise a series of readers, each
	// starting a little earlier than the last, would each create a tiny block.
	todo := span{max(p-p%blockEntries, 1), b.log.Next()}
	if len(x.blocks) == 0 {
		x.began = todo.before
	}
	if i > 0 {
		todo.from = max(todo.from, x.blocks[i-1].before)
	}
	if i < len(x.blocks) {
		todo.before = x.blocks[i].from
	}
	// Each reader finds a few new entries at the end of the log, which would leave many
	// tiny blocks. So merge a small preceding block into this build if the new range is
	// at least half as long. That keeps the blocks few, and each entry is indexed again
	// only a few times.
	for ; i > 0 && x.blocks[i-1].before == todo.from; i-- {
		last := x.blocks[i-1]
		if !last.small || last.before-last.from > 2*(todo.before-todo.from) {
			break
		}
		todo.from = last.from
		x.removeLocked(i - 1)
	}
	names := b.writtenSince(todo.from)
	merge := &Merge{sources: []*Buffers{b}, from: todo.from, before: todo.before, names: names, shard: Shards}
	x.building = &builder{merge: merge, from: todo.from}
	return Shards + len(names)
}

// buildLocked indexes some more entries.
func (x *index) buildLocked() (scanned int) {
	w := x.building
	for scanned < buildStep {
		step, ok := w.merge.Next()
		scanned += buildCost + step.Scanned
		if !ok {
			x.endBlockLocked(w.merge.before)
			x.building = nil
			break
		}
		if step.Entry == nil {
			continue
		}
		if len(w.entries) == blockEntries || w.keyCount >= blockKeys {
			x.endBlockLocked(step.Entry.Pos())
		}
		w.add(step)
		scanned += len(w.keys)
	}
	return scanned
}

// add indexes the entry in step under its event's search keys. If computing those keys
// (AppendKeys) panics, the entry is indexed as a possible match for every filter, so that
// no reader misses it.
func (w *builder) add(step Step) {
	offset := len(w.entries)
	// The entry's own name would retain the event's bytes.
	w.entries = append(w.entries, indexed{step.Session, step.Entry.Pos()})
	defer func() {
		if recover() != nil {
			w.postings.AddUnkeyed(offset)
		}
	}()
	w.keys = step.Entry.Event.AppendKeys(w.keys[:0])
	w.keyCount += len(w.keys)
	w.postings.Add(offset, w.keys)
}

func (x *index) endBlockLocked(before stream.Pos) {
	w := x.building
	k := &block{span: span{w.from, before}, entries: w.entries, postings: w.postings.Build()}
	k.small = len(w.entries) < blockEntries/2 && w.keyCount < blockKeys/2
	x.blocks = slices.Insert(x.blocks, x.findLocked(k.from), k)
	x.entries += len(k.entries)
	x.bytes.Add(k.bytes())
	*w = builder{merge: w.merge, from: before, keys: w.keys}
}

func (x *index) removeLocked(i int) {
	x.entries -= len(x.blocks[i].entries)
	x.bytes.Add(-x.blocks[i].bytes())
	x.blocks = slices.Delete(x.blocks, i, i+1)
}

func (x *index) clearLocked() {
	x.blocks, x.building = nil, nil
	x.entries, x.capped = 0, false
	x.offsets = nil
	x.bytes.Store(0)
}

// touchLocked notes a reader.
func (x *index) touchLocked() {
	x.used = true
	if x.idle == nil {
		x.idle = time.AfterFunc(indexIdle, x.expire)
	}
}

// expire drops everything unless there has been a reader since its last call.
func (x *index) expire() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.used {
		x.used = false
		x.idle.Reset(indexIdle)
		return
	}
	x.clearLocked()
	x.idle, x.finds = nil, 0
}
