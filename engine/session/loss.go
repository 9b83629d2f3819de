package session

import (
	"cmp"

	"github.com/sluice-relay/sluice/engine/stream"
)

// NoteLoss records that some entries never reached the buffers, and that their sessions
// are unknown. They would have come just before log position at. Replays then report a
// gap at the next place where a session skips a sequence number, or where a session
// begins in mid-sequence. Call it before any later entry is put; repeating it is cheap.
// Any goroutine.
func (b *Buffers) NoteLoss(at stream.Pos) {
	if uint64(at) <= b.lastLoss.Load() {
		return
	}
	b.evict.Lock()
	defer b.evict.Unlock()
	at = max(at, stream.Pos(b.lastLoss.Load()))
	b.lastLoss.Store(uint64(at))
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		sh.evicted.forgotten = max(sh.evicted.forgotten, at)
		for _, s := range sh.sessions {
			s.loss.since, s.loss.pending = cmp.Or(s.loss.since, at), at
		}
		sh.mu.Unlock()
	}
}

// ExpectRewinds declares that the entries come from a store that may have been rolled
// back, for example to a backup. A reader may then have seen entries that the buffers
// never had. If it resumes after such an entry, and the next buffered entry does not
// follow directly, its replay reports a gap. Any goroutine.
func (b *Buffers) ExpectRewinds() { b.rewinds.Store(true) }

// skipsAfterUnknown reports whether a reader that resumes after the sequence after may
// have missed entries: the buffer has no entry at after, and next, the first entry to
// replay, does not directly follow it. It is false, though, if after.Seq is negative, if
// the session normally skips sequence numbers, or if next begins a new epoch and after
// is s.floor.
func (s *buffer) skipsAfterUnknown(after, next stream.Sequence) bool {
	for range s.order.equal(after) {
		return false
	}
	return !s.sparse && after.Seq >= 0 && after.Next().Less(next) && (after != s.floor || next.Seq > 0)
}

// LastLoss returns the latest log position before which the log is known to lack
// entries, or 0. That is the highest position given to NoteLoss or NoteSparseLog, or
// that of an entry whose sequence number revealed a loss. Any goroutine.
func (b *Buffers) LastLoss() stream.Pos {
	return stream.Pos(max(b.lastLoss.Load(), b.lastHole.Load()))
}

// NoteSparseLog records that the log is incomplete before position at. A reader that
// resumes from an earlier position must therefore replay from the buffers, which can
// report its gaps, and not from the log. Any goroutine.
func (b *Buffers) NoteSparseLog(at stream.Pos) {
	for {
		if old := b.lastHole.Load(); old >= uint64(at) || b.lastHole.CompareAndSwap(old, uint64(at)) {
			return
		}
	}
}

// loss tracks where a session may be missing entries. Buffers.NoteLoss reports that
// entries were lost, but not which sessions they belonged to. Entries with consecutive
// sequence numbers do not prove that this session was spared, since the publisher may be
// resending old ones. So the loss stays pending until the session skips a number. That
// skip is attributed to the loss, and later skips to the publisher.
type loss struct {
	since   stream.Pos      // of the first loss, or 0
	pending stream.Pos      // of the last loss, or 0 after a skip
	upTo    stream.Sequence // where that skip ended, or the session began
}

// inheritLoss applies earlier calls of NoteLoss to s, a buffer that was just created
// for e, since the lost entries may have belonged to this session. If returned is set,
// the session was evicted earlier, and past describes it at that time. The caller holds
// evict and the shard's lock.
func (b *Buffers) inheritLoss(s *buffer, e *stream.Entry, past eviction, returned bool) {
	at := stream.Pos(b.lastLoss.Load())
	s.loss = loss{since: at, pending: at, upTo: e.Sequence}
	if returned && !s.sparse && past.written < at && past.highest.Next().Less(e.Sequence) {
		s.lost = e.Pos()
		b.NoteSparseLog(e.Pos())
	}
}

// settleLoss handles a pending loss: NoteLoss has reported lost entries, and it is not
// yet known whether they were this session's. If e skips a sequence number, that skip is
// attributed to the loss, which is then no longer pending. The first entry of a new
// epoch counts as a skip only if it is the session's first entry after the loss. Call it
// just before e is inserted.
func (s *buffer) settleLoss(e *stream.Entry) {
	if s.loss.pending == 0 || !s.highest().Next().Less(e.Sequence) {
		return
	}
	if e.Seq > 0 || s.order.top.pos < s.loss.pending {
		s.loss.pending, s.loss.upTo = 0, e.Sequence
	}
}

// holeBefore reports whether the buffer holds the entry at p, and the sequence numbers
// skip just before it in a way that a loss (see NoteLoss) may explain.
func (s *buffer) holeBefore(p point) bool {
	if s.loss.since == 0 || s.sparse || p.pos < s.loss.since || s.loss.upTo.Less(p.Sequence) {
		return false
	}
	if _, held := s.order.find(p); !held {
		return false
	}
	previous := s.floor
	if at := s.order.above(point{p.Sequence, p.pos - 1}); at.slot > 0 {
		previous = s.order.chunks[at.chunk].point(at.slot - 1).Sequence
	}
	return previous.Next().Less(p.Sequence)
}

// noteHoleAbove updates s.lastHole after e was inserted. The lowest entry has no
// predecessor, so it is compared with s.floor. If e is below s.floor, the entry after e
// is now compared with e instead, which may reveal a new hole.
func (s *buffer) noteHoleAbove(e *stream.Entry) {
	if s.loss.since == 0 || !e.Less(s.floor) {
		return
	}
	_, next := s.order.firstBefore(s.order.above(pointOf(e)), e.Pos())
	if !next.isNone() && s.holeBefore(next) {
		s.lastHole = max(s.lastHole, next.pos)
	}
}
