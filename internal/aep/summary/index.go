package summary

import (
	"slices"
	"sync"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/postings"
)

// blockSessions is the size of a block, and so of one step of a list.
const blockSessions = 512

// index finds the session summaries that a filter may match. It is an inverted index in blocks; see
// package postings. A table has none until a list of sessions needs it. From then on, writers
// append an entry for each new summary, and readers build the postings of full blocks.
//
// An entry has the attributes that all of the session's events share, and is never updated. Later
// events can only shrink that set, so an old entry may give a false match but never misses one
// (SUMMARY-8). A session may have two entries, and an entry may outlive its summary.
type index struct {
	building sync.Mutex // so that each block is built once; taken before the table's mu

	// Guarded by the table's mu.
	blocks   []block // all but the last are full
	obsolete int     // about how many entries have lost their summary
	bytes    int64
}

// block only grows at its end, so a copy can be read without the lock.
type block struct {
	entries        []LastWrite
	commons        []aep.Common // by entry, or "" if unknown; nil once there are postings
	postings       *postings.List
	oldest, newest Place
}

func (x *index) add(w LastWrite, common aep.Common) {
	if n := len(x.blocks); n == 0 || len(x.blocks[n-1].entries) == blockSessions {
		x.blocks = append(x.blocks, block{oldest: w.At})
	}
	b := &x.blocks[len(x.blocks)-1]
	b.entries = append(b.entries, w)
	b.commons = append(b.commons, common)
	if w.At.Compare(b.oldest) < 0 {
		b.oldest = w.At
	}
	if w.At.Compare(b.newest) > 0 {
		b.newest = w.At
	}
	x.bytes += int64(unsafe.Sizeof(w)) + int64(len(w.Session)) + commonBytes(common)
}

func commonBytes(c aep.Common) int64 { return int64(unsafe.Sizeof(c)) + int64(len(c)) }

// noteObsolete counts an index entry whose summary is gone, and reports whether such entries now
// exceed half of the index's capacity (its number of blocks times blockSessions). The caller then
// drops the index: rebuilding it costs no more than the changes that made it obsolete.
func (x *index) noteObsolete() (mostly bool) {
	x.obsolete++
	return 2*x.obsolete > len(x.blocks)*blockSessions
}

// blockOf returns a copy of a block of an index. If the block is full, it first builds the
// block's postings, without holding the table's lock, so that writers do not wait.
func (t *Table) blockOf(x *index, number int) block {
	x.building.Lock()
	defer x.building.Unlock()
	t.mu.Lock()
	b := x.blocks[number]
	t.mu.Unlock()
	if b.postings != nil || len(b.entries) < blockSessions {
		return b
	}
	growth := b.build()
	t.mu.Lock()
	defer t.mu.Unlock()
	x.blocks[number] = b
	x.bytes += growth
	return b
}

var builders = sync.Pool{New: func() any { return new(postings.Builder) }}

// build replaces the attributes with postings.
func (b *block) build() (growthBytes int64) {
	builder := builders.Get().(*postings.Builder)
	defer builders.Put(builder)
	builder.Reset()
	var keys []uint64
	for i, common := range b.commons {
		growthBytes -= commonBytes(common)
		if common == "" {
			builder.AddUnkeyed(i)
			continue
		}
		keys = common.AppendKeys(keys[:0], b.entries[i].Session)
		builder.Add(i, keys)
	}
	b.postings, b.commons = builder.Build(), nil
	return growthBytes + int64(b.postings.Bytes())
}

// candidates returns the offsets of the block's entries that a filter may match. sets is
// filter.Candidates(): sets of hashed attribute values, of which a matching entry must have one
// from each set. A false match may cost a read from disk, so this intersects the results for all
// sets instead of using only the most selective one.
func (b *block) candidates(filter *aep.Filter, sets [][]uint64) (offsets []uint16) {
	var served bool
	if b.postings != nil {
		offsets, served = b.postings.Select(nil, sets, 0)
	}
	if !served {
		for i, w := range b.entries {
			if b.commons == nil || b.commons[i] == "" || filter.MatchCommon(w.Session, b.commons[i]) {
				offsets = append(offsets, uint16(i))
			}
		}
		return offsets
	}
	for i := 0; i < len(sets) && len(offsets) > 0; i++ {
		inSet, served := b.postings.Select(nil, sets[i:i+1], 0)
		offsets = slices.DeleteFunc(offsets, func(offset uint16) bool {
			_, found := slices.BinarySearch(inSet, offset)
			return served && !found
		})
	}
	return offsets
}

// IndexBytes returns the memory of the indexes that lists have begun.
func (t *Table) IndexBytes() (bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.inMemory != nil {
		bytes += t.inMemory.bytes
	}
	if t.inCatalog != nil {
		bytes += t.inCatalog.bytes
	}
	return bytes
}

// DropIndexes frees that memory. Lists that are under way keep what they use.
func (t *Table) DropIndexes() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inMemory, t.inCatalog = nil, nil
}
