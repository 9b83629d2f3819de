package session

import (
	"math"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Replay tracks the remaining entries of one session's replay. It belongs to one reader
// and needs no cleanup, since the buffers do not refer to it. The zero value is a
// finished replay.
//
// It stores only the sort keys of the next and the last entry to deliver. The set of
// entries is fixed at Start, because later arrivals have later log positions. A buffer
// drops its lowest entries first (SESSION-3), so the replay has lost an entry exactly
// when its next entry is no longer held.
type Replay struct {
	session string
	before  stream.Pos
	next    point // pos 0: no undelivered entries are left
	last    point
	follows stream.Pos // of the entry that directly follows the reader's position, or 0
}

// Start begins a replay of the session's entries with Sequence > after (R165) and Pos <
// before. before must not exceed the log's Next. A negative after.Seq means the start of
// the epoch after.Epoch, and no gap is then reported (R168).
//
// exhausted reports a gap: an entry that follows after is no longer held. earliest is
// then the first sequence still available, to tell the consumer (R166, R167; R170 for an
// evicted session). A session that is unknown, or was created at Pos >= before, yields no
// entries. Unless it is remembered as evicted, it reports a gap, with earliest directly
// following after (R169).
//
// Call Start right after reading before from the log (R192). If it is called later,
// newer entries may have pushed out older ones. The replay then delivers what remains.
// It may report a gap for entries that live delivery still provides, but it never
// misses a gap.
//
// Any goroutine. The session string is retained by the Replay.
func (b *Buffers) Start(session string, after stream.Sequence, before stream.Pos) (
	r Replay, exhausted bool, earliest stream.Sequence,
) {
	after.Seq = max(after.Seq, -1)
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.sessions[session]
	if s == nil {
		highest, ok := b.dropped.lookup(session)
		exhausted, earliest = lost(after, highest, ok)
		return r, exhausted, earliest
	}
	if s.created >= before {
		exhausted, earliest = lost(after, s.prior, s.hasPrior)
		return r, exhausted, earliest
	}
	r.session, r.before = session, before
	exhausted, earliest = s.exhausted(after, before)
	at, _ := s.order.find(point{after, math.MaxUint64})
	if _, first := s.order.firstBefore(at, before); !first.isNone() {
		r.next, r.last = first, s.order.lastBefore(before)
		if first.Sequence == after.Next() {
			r.follows = first.pos
		} else if !exhausted && b.rewinds.Load() && s.skipsAfterUnknown(after, first.Sequence) {
			exhausted, earliest = true, first.Sequence
			r.follows = first.pos // so that Next does not report the gap again
		}
	}
	return r, exhausted, earliest
}

// lost reports whether a replay that resumes after the sequence after has a gap, for a
// session without a buffer, and if so the sequence at which the gap ends. If the session
// is known to have been evicted, there is a gap unless the reader has already seen its
// highest sequence (R170). An unknown session may have lost anything, so there is a gap
// (R169). A negative after.Seq never has a gap.
func lost(after, highest stream.Sequence, known bool) (bool, stream.Sequence) {
	switch {
	case after.Seq < 0, known && !after.Less(highest):
		return false, stream.Sequence{}
	case !known:
		return true, after.Next()
	}
	return true, highest.Next()
}

// Next appends the replay's next entries to dst. It appends at least one if any is left,
// and otherwise stays within maxEntries and maxBytes, counting the length of each entry's
// Base. done reports that the replay is finished, on this and all later calls.
//
// gap reports that undelivered entries were trimmed or evicted since the last call
// (R423), even if the session has been recreated. The caller should then send resumeAt
// to the consumer before this call's entries. It is the sequence of the first of them
// or, if none is left, the one after the replay's last. Dropping entries that arrived
// after the replay began is not a gap. A skip in the sequence numbers that NoteLoss
// explains is a gap.
//
// Any goroutine, one at a time for one Replay. The entries are shared and must not
// change.
func (b *Buffers) Next(r *Replay, dst []*stream.Entry, maxEntries, maxBytes int) (
	entries []*stream.Entry, gap bool, resumeAt stream.Sequence, done bool,
) {
	return b.Borrow(nil, r, dst, maxEntries, maxBytes)
}

// Borrow is Next, but those entries that are packed are lent by l instead of being copied.
func (b *Buffers) Borrow(l *Lender, r *Replay, dst []*stream.Entry, maxEntries, maxBytes int) (
	entries []*stream.Entry, gap bool, resumeAt stream.Sequence, done bool,
) {
	if r.next.pos == 0 {
		return dst, false, stream.Sequence{}, true
	}
	sh := b.shard(r.session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.sessions[r.session]
	if s == nil {
		s = new(buffer)
	}
	at, held := s.order.find(r.next)
	at, first := s.order.firstBefore(at, r.before)
	if !held || (s.holeBefore(r.next) && r.next.pos != r.follows) {
		gap, resumeAt = true, r.last.Next()
		if !first.isNone() {
			resumeAt = first.Sequence
		}
	}
	entries = r.take(s, l, at, first, dst, maxEntries, maxBytes)
	return entries, gap, resumeAt, r.next.pos == 0
}

// take appends the replay's remaining entries to dst, starting with the one at p, which is at
// place at in the buffer, and advances r.next. It stops after the replay's last entry,
// at maxEntries or maxBytes, or before a hole.
func (r *Replay) take(s *buffer, l *Lender, at place, p point,
	dst []*stream.Entry, maxEntries, maxBytes int,
) []*stream.Entry {
	for taken := 0; !p.isNone(); taken++ {
		if taken > 0 && (taken >= maxEntries || s.holeBefore(p)) {
			break
		}
		e := s.entry(at, l)
		maxBytes -= len(e.Base())
		if taken > 0 && maxBytes < 0 {
			break
		}
		dst = append(dst, e)
		if p == r.last {
			p = point{}
			break
		}
		at.slot++
		at, p = s.order.firstBefore(at, r.before)
	}
	r.next = p
	return dst
}

// AppendNames appends the names of a shard's sessions to dst, in any order. To replay
// all sessions (R171), go through the shards, and call Start for each name in turn with
// the sequence {0, -1}. It panics unless 0 <= shard < Shards. Any goroutine.
func (b *Buffers) AppendNames(dst []string, shard int) []string {
	sh := &b.shards[shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for name := range sh.sessions {
		dst = append(dst, name)
	}
	return dst
}
