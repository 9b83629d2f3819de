package stream

import (
	"errors"
	"math/bits"
	"sync"
	"sync/atomic"
)

// ErrOverrun means that a position is older than the oldest held one.
var ErrOverrun = errors.New("stream: position is no longer held")

// Log is an append-only sequence of entries in arrival order with bounded
// retention: a live window, not history.
//
// Positions are consecutive (STREAM-1) and oldest <= next. Append takes mu;
// readers never lock. A slot is stored before next advances, and a reader that
// finds a different entry in its slot has been overrun.
type Log struct {
	// Immutable after construction.
	slots      []atomic.Pointer[Entry]
	timestamps []atomic.Uint32 // when each slot was filled; Entry has no room for it
	mask       Pos
	maxBytes   int64

	// Guarded by mu.
	mu    sync.Mutex
	bytes int64

	// Atomic.
	next   atomic.Uint64
	oldest atomic.Uint64
	total  atomic.Int64 // bytes ever appended

	// Immutable after construction, and only for readers who are behind.
	blocks       []blockSlot
	blockEntries Pos
}

// NewLog returns a log bounded by entries (rounded up to a power of two) and by
// bytes. A single entry may exceed bytes.
func NewLog(entries int, bytes int64) *Log {
	n := 1 << bits.Len(uint(max(entries, 2)-1))
	l := &Log{slots: make([]atomic.Pointer[Entry], n), timestamps: make([]atomic.Uint32, n), mask: Pos(n - 1), maxBytes: bytes}
	l.blockEntries = Pos(min(max(n/minBlocks, 1), BlockEntries))
	l.blocks = make([]blockSlot, Pos(n)/l.blockEntries+1) // both ends may lie within a block
	l.next.Store(1)
	l.oldest.Store(1)
	return l
}

// Append gives e the next position and publishes it. Any goroutine. An entry
// is appended once.
func (l *Log) Append(e *Entry) Pos {
	now := timestampNow()
	l.mu.Lock()
	defer l.mu.Unlock()
	p := Pos(l.next.Load())
	e.pos = p
	size := int64(e.SizeBytes)
	for o := Pos(l.oldest.Load()); o < p && (p-o > l.mask || l.bytes+size > l.maxBytes); o++ {
		l.trimLocked(o)
	}
	l.bytes += size
	l.total.Add(size)
	l.timestamps[p&l.mask].Store(uint32(now))
	l.slots[p&l.mask].Store(e)
	l.next.Store(uint64(p) + 1)
	return p
}

// TrimBefore drops the entries below p, as if newer ones had pushed them out. Any
// goroutine.
func (l *Log) TrimBefore(p Pos) {
	const step = 256 // between steps, others can append
	p = min(p, l.Next())
	for l.Oldest() < p {
		l.mu.Lock()
		end := min(p, l.Oldest()+step)
		for o := l.Oldest(); o < end; o++ {
			l.trimLocked(o)
		}
		l.mu.Unlock()
	}
}

// trimLocked drops the oldest entry, at o. The caller holds mu.
func (l *Log) trimLocked(o Pos) {
	old := l.slots[o&l.mask].Load()
	l.oldest.Store(uint64(o) + 1)
	l.slots[o&l.mask].Store(nil)
	l.bytes -= int64(old.SizeBytes)
	old.retire()
}

// DropFrames drops the derived frames of the held entries, and reports whether there
// were any. Whoever needs one builds it again, and shares it. It takes time in
// proportion to the window, but no lock. Any goroutine.
func (l *Log) DropFrames() (dropped bool) {
	for p, end := l.Oldest(), l.Next(); p < end; p++ {
		if e, err := l.At(p); err == nil && e.dropFrames() {
			dropped = true
		}
	}
	return dropped
}

// Next returns the position that the next append will get. Any goroutine.
func (l *Log) Next() Pos { return Pos(l.next.Load()) }

// Oldest returns the first position held; it equals Next when the log is
// empty. Any goroutine.
func (l *Log) Oldest() Pos { return Pos(l.oldest.Load()) }

// TotalBytes returns the bytes ever appended. The difference of two readings
// is what was appended in between. Any goroutine.
func (l *Log) TotalBytes() int64 { return l.total.Load() }

// HeldBytes returns the size of the entries held. Any goroutine.
func (l *Log) HeldBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

// Capacity returns how many entries and bytes the log holds at most.
func (l *Log) Capacity() (entries int, bytes int64) { return len(l.slots), l.maxBytes }

// At returns the entry at p, which must be below Next. It returns ErrOverrun
// when the log no longer holds p. Any goroutine.
func (l *Log) At(p Pos) (*Entry, error) {
	if e := l.slots[p&l.mask].Load(); e != nil && e.pos == p {
		return e, nil
	}
	return nil, ErrOverrun
}

// Withdraw marks the held entries below before that match, so that replays skip
// them. They keep their positions and bytes. It takes time in proportion to the
// window, but no lock. Any goroutine.
func (l *Log) Withdraw(before Pos, match func(*Entry) bool) {
	for p := l.Oldest(); p < before; p++ {
		if e, err := l.At(p); err == nil && match(e) {
			e.derived.Store(withdrawn)
		}
	}
}
