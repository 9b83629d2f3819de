package fanout

import (
	"slices"
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/postings"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// A block of a snapshot gets its postings once readers have tested and rejected
	// buildAfterScans times as many entries as it has. That takes about as long as building
	// the postings.
	buildAfterScans = 2
	// maxPostingsBytes bounds the postings of a block, for each of its entries.
	maxPostingsBytes = 2 << 10
)

// Table holds a state as named entries, and makes snapshots of it. A snapshot is divided into
// blocks with postings, so a subscriber to the state tests only the entries that it may select.
// Successive snapshots share the postings of each block whose keys have not changed.
//
// The zero value is empty. It is not safe for concurrent use.
type Table struct {
	offsets  map[string]int // in names and entries
	names    []string
	entries  []*stream.Entry
	blocks   []*tableBlock // of the last snapshot; nil for one whose keys have changed
	snapshot *Snapshot     // nil if an entry has changed since
}

// Put adds or replaces an entry. sameKeys promises that its event has the keys of the
// one that it replaces.
func (t *Table) Put(name string, e *stream.Entry, sameKeys bool) {
	at, known := t.offsets[name]
	if !known {
		if t.offsets == nil {
			t.offsets = map[string]int{}
		}
		at = len(t.entries)
		t.offsets[name] = at
		t.names = append(t.names, name)
		t.entries = append(t.entries, nil)
	}
	t.entries[at] = e
	t.snapshot = nil
	if !known || !sameKeys {
		t.dropBlockOf(at)
	}
}

// Delete removes an entry, if there is one. The last entry takes its place.
func (t *Table) Delete(name string) {
	at, known := t.offsets[name]
	if !known {
		return
	}
	last := len(t.entries) - 1
	t.names[at], t.entries[at] = t.names[last], t.entries[last]
	t.offsets[t.names[at]] = at
	delete(t.offsets, name)
	t.names = slices.Delete(t.names, last, last+1)
	t.entries = slices.Delete(t.entries, last, last+1)
	t.snapshot = nil
	t.dropBlockOf(at)
	t.dropBlockOf(last)
}

// Snapshot returns the entries, in the same snapshot until the table changes.
func (t *Table) Snapshot() *Snapshot {
	if t.snapshot != nil {
		return t.snapshot
	}
	blocks := make([]*tableBlock, (len(t.entries)+stream.BlockEntries-1)/stream.BlockEntries)
	copy(blocks, t.blocks)
	for i := range blocks {
		if blocks[i] == nil {
			blocks[i] = new(tableBlock)
		}
	}
	t.blocks = slices.Clone(blocks)
	t.snapshot = &Snapshot{Entries: slices.Clone(t.entries), blocks: blocks}
	return t.snapshot
}

// DropPostings lets go of the last snapshot and its postings. Mirrors may still read it.
func (t *Table) DropPostings() { t.blocks, t.snapshot = nil, nil }

func (t *Table) dropBlockOf(offset int) {
	if i := offset / stream.BlockEntries; i < len(t.blocks) {
		t.blocks[i] = nil
	}
}

// tableBlock has the postings of up to stream.BlockEntries entries. All loops share it.
type tableBlock struct {
	// Atomic.
	rejected atomic.Int64 // tests that have failed
	claimed  atomic.Bool  // a reader has begun to build list
	list     atomic.Pointer[postings.List]
}

// buildIfDue builds the block's postings once readers have wasted about as much time on entries
// that they reject as building takes. It reports whether it did that work. Meanwhile other
// readers keep testing each entry instead of waiting.
func (b *tableBlock) buildIfDue(entries []*stream.Entry) bool {
	due := !b.claimed.Load() && b.rejected.Load() >= int64(buildAfterScans*len(entries))
	if !due || b.claimed.Swap(true) {
		return false
	}
	var builder postings.Builder
	var keys []uint64
	for offset, e := range entries {
		keys = e.Event.AppendKeys(keys[:0])
		builder.Add(offset, keys)
	}
	if list := builder.Build(); list.Bytes() <= maxPostingsBytes*len(entries) {
		b.list.Store(list)
	}
	return true
}
