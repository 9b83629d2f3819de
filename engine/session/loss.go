package session

import (
	"cmp"

	"github.com/sluice-relay/sluice/engine/stream"
)

// NoteLoss records that entries of unknown sessions never reached the buffers,
// and would have come just before log position at. Replays then report a gap
// where a session next skips a position, or begins in mid-sequence. Call it before
// any later entry is put; repeating it is cheap. Any goroutine.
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

// ExpectRewinds says that the entries come from a store that may have been set
// back, so that readers may know entries that the buffers never had. Replays then
// report a gap if they start at such a position and a skip follows. Any goroutine.
func (b *Buffers) ExpectRewinds() { b.rewinds.Store(true) }

// skipsAfterUnknown reports whether no entry is held at after, and next does not
// directly follow it. A new epoch may follow the floor.
func (s *buffer) skipsAfterUnknown(after, next stream.Sequence) bool {
	for range s.order.equal(after) {
		return false
	}
	return !s.sparse && after.Seq >= 0 && after.Next().Less(next) && (after != s.floor || next.Seq > 0)
}

// LastLoss returns the highest position that was given to NoteLoss or NoteSparseLog, or whose
// entry revealed a loss, or 0. Any goroutine.
func (b *Buffers) LastLoss() stream.Pos {
	return stream.Pos(max(b.lastLoss.Load(), b.lastHole.Load()))
}

// NoteSparseLog records that the log lacks entries before position at, so that only the
// buffers can tell a reader what it has missed. Any goroutine.
func (b *Buffers) NoteSparseLog(at stream.Pos) {
	for {
		if old := b.lastHole.Load(); old >= uint64(at) || b.lastHole.CompareAndSwap(old, uint64(at)) {
			return
		}
	}
}

// loss bounds the entries of a session that may follow lost ones. Consecutive
// entries prove nothing, since they may be resent, so a loss is pending until the
// session skips a position. Later skips are taken to be the publisher's own.
type loss struct {
	since   stream.Pos      // of the first loss, or 0
	pending stream.Pos      // of the last loss, or 0 after a skip
	upTo    stream.Sequence // where that skip ended, or the session began
}

// inheritLoss applies earlier losses to the buffer that e has just created. past
// is the session's eviction, if it has returned. The caller holds evict and the
// shard's lock.
func (b *Buffers) inheritLoss(s *buffer, e *stream.Entry, past eviction, returned bool) {
	at := stream.Pos(b.lastLoss.Load())
	s.loss = loss{since: at, pending: at, upTo: e.Sequence}
	if returned && !s.sparse && past.written < at && past.highest.Next().Less(e.Sequence) {
		s.lost = e.Pos()
		b.NoteSparseLog(e.Pos())
	}
}

// settleLoss ends a pending loss if e skips a position. The start of an epoch
// counts only directly after the loss. Call it just before e is inserted.
func (s *buffer) settleLoss(e *stream.Entry) {
	if s.loss.pending == 0 || !s.highest().Next().Less(e.Sequence) {
		return
	}
	if last := s.order.last(); e.Seq > 0 || last == nil || last.entry.Pos() < s.loss.pending {
		s.loss.pending, s.loss.upTo = 0, e.Sequence
	}
}

// holeBefore reports whether the entry at p is held and a loss may have taken its
// predecessor.
func (s *buffer) holeBefore(p point) bool {
	if s.loss.since == 0 || s.sparse || p.pos < s.loss.since || s.loss.upTo.Less(p.Sequence) {
		return false
	}
	if _, held := s.order.find(p); !held {
		return false
	}
	previous := s.floor
	if at := s.order.above(point{p.Sequence, p.pos - 1}); at.slot > 0 {
		previous = s.order.chunks[at.chunk].live()[at.slot-1].entry.Sequence
	}
	return previous.Next().Less(p.Sequence)
}

// noteHoleAbove follows the insertion of e. An entry below the floor takes the floor's
// place before the next one, which may then have a hole that it had not when it arrived.
func (s *buffer) noteHoleAbove(e *stream.Entry) {
	if s.loss.since == 0 || !e.Less(s.floor) {
		return
	}
	_, next := s.order.firstBefore(s.order.above(pointOf(e)), e.Pos())
	if next != nil && s.holeBefore(pointOf(next)) {
		s.lastHole = max(s.lastHole, next.Pos())
	}
}
