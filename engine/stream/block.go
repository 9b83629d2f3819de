package stream

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/postings"
)

const (
	// BlockEntries is the most entries in a block. Building their postings takes a
	// fraction of a loop's turn.
	BlockEntries = 512
	// minBlocks makes the blocks of a small log smaller.
	minBlocks = 8
	// testsPerBuild is about how often an entry can be tested against a filter in the
	// time that it takes to add it to the postings.
	testsPerBuild = 8
	// minPostingsBytes is the room for postings in a log of few bytes.
	minPostingsBytes = 1 << 20
)

// Block describes the positions from Base up to, but not including, End.
type Block struct {
	Base, End Pos
	// List has their postings, with offsets from Base. If it is nil, the reader
	// must test each entry.
	List *postings.List
	// Built says that this call has built the List. The caller must then arrange for
	// SweepPostings to be called, which frees it once it is unused.
	Built bool
}

// blockSlot holds the postings of one block. Append never touches it. Atomic.
type blockSlot struct {
	block    atomic.Pointer[Block]
	wanted   atomic.Uint64 // the Base of the block to which demand refers
	demand   atomic.Int64  // tests that readers have made for want of postings
	building atomic.Bool
	used     atomic.Bool // since the last sweep
}

var builders = sync.Pool{New: func() any { return new(postings.Builder) }}

// Postings returns the block that contains position from, for a reader that will read
// up to limit, where from < limit <= Next. Package postings explains the design.
//
// It builds the block's index only once readers have spent as much on testing entries
// one by one as the build costs. With eager, the caller expects more readers to follow,
// so the index is built as soon as one reader passes the whole block. If another
// goroutine is building it, Postings does not wait, and returns a Block without a List.
// Any goroutine.
func (l *Log) Postings(from, limit Pos, eager bool) Block {
	number := (from - 1) / l.blockEntries
	base := 1 + number*l.blockEntries
	slot := &l.blocks[number%Pos(len(l.blocks))]
	if !slot.used.Load() {
		slot.used.Store(true)
	}
	if b := slot.block.Load(); b != nil && b.Base == base && from < b.End {
		return *b
	}
	b := Block{Base: base, End: min(base+l.blockEntries, l.Next())}
	if slot.wanted.Swap(uint64(base)) != uint64(base) {
		slot.demand.Store(0)
	}
	tests := int64(min(b.End, limit) - from)
	if eager {
		tests *= testsPerBuild
	}
	pays := slot.demand.Add(tests) >= int64(b.End-base)*testsPerBuild
	if !pays || !slot.building.CompareAndSwap(false, true) {
		return b
	}
	defer slot.building.Store(false)
	slot.demand.Store(0)
	if l.PostingsBytes() < max(l.maxBytes/2, minPostingsBytes) {
		b.List = l.buildPostings(base, b.End)
		slot.block.Store(new(b))
		b.Built = true
	}
	return b
}

func (l *Log) buildPostings(base, end Pos) *postings.List {
	b := builders.Get().(*postings.Builder)
	defer builders.Put(b)
	b.Reset()
	var keys []uint64
	for p := base; p < end; p++ {
		var ok bool
		keys, ok = l.appendKeysAt(keys[:0], p)
		if ok {
			b.Add(int(p-base), keys)
		} else {
			b.AddUnkeyed(int(p - base)) // each reader must find out for itself
		}
	}
	return b.Build()
}

// appendKeysAt fails if the entry is gone or its event panics. Such a panic must not
// end the reader who happens to build the block.
func (l *Log) appendKeysAt(dst []uint64, p Pos) (keys []uint64, ok bool) {
	defer func() { _ = recover() }()
	e, err := l.At(p)
	if err != nil {
		return dst, false
	}
	return e.Event.AppendKeys(dst), true
}

// PostingsBytes frees the postings of blocks that have left the log, and returns
// the size of the others. Any goroutine.
func (l *Log) PostingsBytes() (bytes int64) {
	oldest := l.Oldest()
	for i := range l.blocks {
		held := &l.blocks[i].block
		switch b := held.Load(); {
		case b == nil:
		case b.End <= oldest:
			held.CompareAndSwap(b, nil)
		default:
			bytes += int64(b.List.Bytes())
		}
	}
	return bytes
}

// SweepPostings frees the postings that nobody has asked for since the last sweep,
// and reports whether any are left. Any goroutine.
func (l *Log) SweepPostings() (left bool) {
	for i := range l.blocks {
		if slot := &l.blocks[i]; !slot.used.Swap(false) {
			slot.block.Store(nil)
		}
	}
	return l.PostingsBytes() > 0
}
