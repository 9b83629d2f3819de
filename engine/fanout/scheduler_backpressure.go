package fanout

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// lateAfter is how long top-priority batches (rankAwaited: somebody is blocked on them) may be
// waiting to be written, without a break, before the loop counts as behind. A relay at its
// highest sustainable rate seldom reaches it, so publishers are held back only under real
// overload.
const lateAfter = 40 * time.Millisecond

// behind tracks whether the loop needs publishers to slow down (R2711). Any one of three
// conditions is enough.
//
// Awaited batches, such as those with a question for a person, become due faster than the loop
// writes them. Priority cannot help here, because sending a question also sends everything
// that is queued before it.
//
// A batch has grown beyond BatchBytes with entries of publishers that are not noisy, and is not
// yet written; see overflow.
//
// The loop is slow to read its sockets, and one of them may hold a question.
type behind struct {
	// Owned by the loop.
	since time.Time // from which awaited batches have been due, or zero
	late  bool      // they have been due for lateAfter or longer

	// Atomic.
	from atomic.Uint64 // the cursor when the set fell behind, or 0
}

// noteUnwritten is called when a turn's time is up while batches are still due. It starts or
// continues the measurement of how long awaited batches (those that somebody is blocked on)
// have been waiting.
func (sc *scheduler) noteUnwritten() {
	if sc.due[rankAwaited].head == nil {
		return
	}
	b, now := &sc.behind, sc.lp.Now()
	if b.since.IsZero() {
		b.since = now
	}
	b.late = now.Sub(b.since) >= lateAfter
}

// noteWritten is called when a batch is written or dropped. It reports whether the loop has
// just stopped being behind.
func (sc *scheduler) noteWritten(cursor stream.Pos) (caughtUp bool) {
	b := &sc.behind
	if sc.due[rankAwaited].head == nil {
		b.since, b.late = time.Time{}, false
	}
	return b.from.Load() != 0 && sc.updateBehind(cursor)
}

// updateBehind brings the result of Set.BehindFrom up to date. cursor is the matcher's. It
// reports whether the loop has just caught up, so that publishers may continue.
func (sc *scheduler) updateBehind(cursor stream.Pos) (caughtUp bool) {
	b := &sc.behind
	is := b.late || sc.overflow.batches > 0 || sc.lp.ReadsLate()
	was := b.from.Load() != 0
	switch {
	case is && !was:
		b.from.Store(uint64(cursor))
	case was && !is:
		b.from.Store(0)
		return true
	}
	return false
}

// noisyBatches lists the batches that became due because of the entries of a noisy publisher
// (see Set.IsFlood). Those entries give a batch only non-urgent priority, and their publisher
// is held back until it is written. A single large request can still take the batch beyond
// BatchBytes; see overflow.
type noisyBatches struct {
	due  batchList     // by noisyAt; owned by the loop
	from atomic.Uint64 // noisyAt of the first of due, or 0
}

// noisyIsDue reports whether e, which comes from a noisy publisher, makes p due now. It does if
// e is urgent or sub allows no delay. It also does once p is half full, so that the publisher
// is made to wait before the batch fills up. Otherwise e is scheduled like any non-urgent
// entry.
func (sc *scheduler) noisyIsDue(p *unsentBatch, e *stream.Entry, sub *Sub) bool {
	mayWait := !e.Urgent && sub.DelayMillis > 0 && p.backlog() < sc.limits.BatchBytes/2
	return !mayWait
}

// holdNoisy lists p, which is due, so that the noisy publisher of e waits until it is written.
func (sc *scheduler) holdNoisy(p *unsentBatch, e *stream.Entry) {
	if p.noisyAt == 0 {
		p.noisyAt = e.Pos()
		sc.noisy.due.push(p, byNoisy)
		sc.noisy.from.Store(uint64(sc.noisy.due.head.noisyAt))
	}
}

// endNoisy takes a batch that was written or dropped off the list of noisy batches.
func (sc *scheduler) endNoisy(p *unsentBatch) {
	sc.noisy.due.remove(p, byNoisy)
	var from stream.Pos
	if first := sc.noisy.due.head; first != nil {
		from = first.noisyAt
	}
	sc.noisy.from.Store(uint64(from))
}

// maxOverflow bounds overflow.records, and so their memory to about 5 MB for each loop.
const maxOverflow = 64 << 10

// overflow counts the records that batches hold beyond BatchBytes.
//
// Matching normally stops until a full batch is written, which also delays every urgent entry
// further on in the log. If the publishers can be held back instead, matching continues, the
// batch overflows, and it is written in pieces of about BatchBytes. Owned by the loop.
type overflow struct {
	records int // the sum of unsentBatch.overflow
	batches int // how many batches make all publishers wait; see unsentBatch.holdsAll
}

// mayOverflow reports whether the entry that is being matched may be added to a full batch for
// sub without stopping the matching. That is safe only if its publisher is made to wait for the
// batch's write. It is never allowed for a [Mirror], or once the loop's batches together hold
// maxOverflow excess records.
func (sc *scheduler) mayOverflow(sub *Sub, step *step) bool {
	waits := step.noisy || step.publishersWait
	return waits && !sub.mirrors && sc.overflow.records < maxOverflow
}

// scheduleOverflow schedules p after an entry has taken it to BatchBytes or beyond. If the
// entry's publisher is noisy, only that publisher waits for the write. Otherwise all publishers
// do, so the batch is written ahead of non-urgent ones.
func (sc *scheduler) scheduleOverflow(p *unsentBatch, e *stream.Entry, noisy bool) {
	p.overflow++
	sc.overflow.records++
	p.inPieces = true
	if noisy { // only the noisy publisher waits
		sc.makeDue(p, rankRoutine, e.Pos())
		sc.holdNoisy(p, e)
		return
	}
	if !p.holdsAll {
		p.holdsAll = true
		sc.overflow.batches++
	}
	if e.Awaited {
		sc.makeDue(p, rankAwaited, e.Pos())
	} else {
		sc.makeDue(p, rankUrgent, e.Pos())
	}
}

// endOverflow stops counting a batch that was written or dropped.
func (sc *scheduler) endOverflow(p *unsentBatch) {
	sc.overflow.records -= p.overflow
	if p.holdsAll {
		sc.overflow.batches--
	}
}

// splitPiece shortens an open batch that has grown beyond BatchBytes to about that size, and
// returns the records that it removed. That bounds the copy which each group builds, and which
// a stalled member keeps. A batch below twice that size stays whole, since a small remainder is
// not worth a write of its own, unless its first frame is a whole piece, which needs no copy. The
// records of one entry stay together, because a member that leaves its group resumes at an
// entry, not within one.
func (sc *scheduler) splitPiece(p *unsentBatch) (remainder []Record) {
	if !p.inPieces {
		return nil
	}
	if p.size < 2*sc.limits.BatchBytes && int(p.recs[0].size) < sc.limits.BatchBytes {
		return nil
	}
	var n, size int
	for n < len(p.recs) && (size < sc.limits.BatchBytes || p.recs[n].entry == p.recs[n-1].entry) {
		size += int(p.recs[n].size)
		n++
	}
	remainder = p.recs[n:]
	if len(p.recs) <= len(p.few) { // that memory is recycled with p
		remainder = slices.Clone(remainder)
	}
	p.recs = p.recs[:n:n]
	return remainder
}

// openRemainder makes a new open batch of the records that splitPiece removed from p, which is
// about to be written. The new batch inherits the age and rank of p, and keeps the same
// publishers waiting.
func (sc *scheduler) openRemainder(p *unsentBatch, remainder []Record) {
	g, next := p.group, sc.newUnsent()
	next.group, next.rank = g, p.rank
	next.first, next.firstBytes = p.first, p.firstBytes
	next.cause, next.planned = p.cause, p.planned
	next.recs, next.size = remainder, sizeOf(remainder)
	next.overflow, next.holdsAll = p.overflow, p.holdsAll
	p.overflow, p.holdsAll = 0, false
	next.inPieces = true
	next.exempt = max(next.size-p.backlog(), 0) // the piece takes the exempt bytes first
	p.exempt -= next.exempt
	g.open = next
	sc.unsent.insertAfter(p, next, byAge)
	if p.noisyAt != 0 {
		next.noisyAt = p.noisyAt
		sc.noisy.due.insertAfter(p, next, byNoisy)
	}
}
