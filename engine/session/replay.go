package session

import (
	"math"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Replay tracks the remaining entries of one session's replay. It belongs to
// one reader and needs no cleanup, since the buffers do not refer to it. The
// zero value is a finished replay.
//
// It stores the next and the last entry to deliver. Start fixes the set of
// entries, because later arrivals have later log positions. So by SESSION-3, an
// entry has been lost exactly when the next one is no longer held.
type Replay struct {
	session string
	before  stream.Pos
	next    point // pos 0: nothing is owed any more
	last    point
	follows stream.Pos // of the entry that directly follows the reader's position, or 0
}

// Start begins a replay of the session's entries with Sequence > after (R165)
// and Pos < before. before must not exceed the log's Next. A negative after.Seq
// means the start of its epoch and is never exhausted (R168).
//
// exhausted reports that an entry following after is gone, and earliest is the
// position to announce (R166, R167; R170 for an evicted session). A session
// that is unknown, or was created at Pos >= before, yields nothing and is
// exhausted at the next position (R169).
//
// Call Start right after reading before from the log (R192). A later call
// delivers what remains and uses the current floor, which newer entries may
// have raised. It may then report a gap that live delivery fills, but never
// misses one.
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
	if _, e := s.order.firstBefore(at, before); e != nil {
		r.next, r.last = pointOf(e), pointOf(s.order.lastBefore(before))
		if e.Sequence == after.Next() {
			r.follows = e.Pos()
		} else if !exhausted && b.rewinds.Load() && s.skipsAfterUnknown(after, e.Sequence) {
			exhausted, earliest = true, e.Sequence
			r.follows = e.Pos() // so that Next does not report the gap again
		}
	}
	return r, exhausted, earliest
}

// lost decides exhaustion for an evicted session from its highest position
// (R170). An unknown session may have lost anything (R169).
func lost(after, highest stream.Sequence, known bool) (bool, stream.Sequence) {
	switch {
	case after.Seq < 0, known && !after.Less(highest):
		return false, stream.Sequence{}
	case !known:
		return true, after.Next()
	}
	return true, highest.Next()
}

// Next appends the next entries to dst: at least one, and otherwise at most
// maxEntries and maxBytes of base frames. done reports that the replay is
// finished, on this and all later calls.
//
// gap reports that undelivered entries were trimmed or evicted since the last
// call (R423), even if the session has been recreated. Announce resumeAt before
// this call's entries: it is the position of the first of them or, if none is
// left, the one after the replay's last. Losing entries beyond the replay's
// bound is not a gap. A hole that NoteLoss explains is one.
//
// Any goroutine, one at a time for one Replay. The entries are shared,
// immutable.
func (b *Buffers) Next(r *Replay, dst []*stream.Entry, maxEntries, maxBytes int) (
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
	at, e := s.order.firstBefore(at, r.before)
	if !held || (s.holeBefore(r.next) && r.next.pos != r.follows) {
		gap, resumeAt = true, r.last.Next()
		if e != nil {
			resumeAt = e.Sequence
		}
	}
	entries = r.take(s, at, e, dst, maxEntries, maxBytes)
	return entries, gap, resumeAt, r.next.pos == 0
}

// take appends the remaining entries, starting with e at place at, and advances
// next. It stops at the replay's last entry, and before a hole.
func (r *Replay) take(s *buffer, at place, e *stream.Entry,
	dst []*stream.Entry, maxEntries, maxBytes int,
) []*stream.Entry {
	for taken := 0; e != nil; taken++ {
		maxBytes -= len(e.Base())
		if taken > 0 && (taken >= maxEntries || maxBytes < 0 || s.holeBefore(pointOf(e))) {
			r.next = pointOf(e)
			return dst
		}
		dst = append(dst, e)
		if e.Pos() == r.last.pos {
			break
		}
		at.slot++
		at, e = s.order.firstBefore(at, r.before)
	}
	r.next = point{}
	return dst
}

// AppendNames appends the names of a shard's sessions to dst, in any order,
// for a replay of all sessions (R171): shard by shard, each session started
// with the position {0, -1} when its turn comes. Any goroutine. It panics when
// shard is not within 0 to Shards-1.
func (b *Buffers) AppendNames(dst []string, shard int) []string {
	sh := &b.shards[shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for name := range sh.sessions {
		dst = append(dst, name)
	}
	return dst
}
