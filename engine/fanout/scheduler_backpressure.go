package fanout

import (
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// lateAfter is how long awaited batches may be due without a break. A relay at its highest rate
// seldom gets there.
const lateAfter = 40 * time.Millisecond

// behind says that a loop needs fewer events, for one of three reasons (R2711):
//
//   - Its awaited batches fall due faster than it writes them. Rank does not help then: a
//     question takes along all that its consumers are owed.
//   - It has matched past a full batch; see surplus.
//   - Its sockets wait long to be read, and a question may be in one of them.
type behind struct {
	// Owned by the loop.
	since time.Time // from which awaited batches have been due, or zero
	late  bool      // for lateAfter or longer

	// Atomic.
	from atomic.Uint64 // the cursor when the set fell behind, or 0
}

// noteUnwritten is called when a turn's time is up while batches are still due. It starts or
// continues the measurement of how long awaited batches have been waiting.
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

// noteWritten is called when a batch is written or dropped.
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

// floods lists the batches that entries of a flood have made due. Such a batch gets no
// higher rank than routine ones, and its publisher waits until it is written. One request
// can still take it beyond BatchBytes; see surplus.
type noisyBatches struct {
	due  batchList     // by noisyAt; owned by the loop
	from atomic.Uint64 // noisyAt of the first of due, or 0
}

// noisyIsDue reports whether an entry of a flood makes p due. If not, the entry is
// scheduled like a routine one.
func (sc *scheduler) noisyIsDue(p *unsentBatch, e *stream.Entry, sub *Sub) bool {
	mayWait := !e.Urgent && sub.DelayMillis > 0 && p.size < sc.limits.BatchBytes/2
	return !mayWait
}

// scheduleNoisy is schedule for an entry of a flood that makes p due.
func (sc *scheduler) scheduleNoisy(p *unsentBatch, e *stream.Entry) {
	sc.makeDue(p, rankRoutine, e.Pos())
	if p.noisyAt == 0 {
		p.noisyAt = e.Pos()
		sc.noisy.due.push(p, byNoisy)
		sc.noisy.from.Store(uint64(sc.noisy.due.head.noisyAt))
	}
}

// endNoisy takes a pending that is written or dropped off the list.
func (sc *scheduler) endNoisy(p *unsentBatch) {
	sc.noisy.due.remove(p, byNoisy)
	var from stream.Pos
	if first := sc.noisy.due.head; first != nil {
		from = first.noisyAt
	}
	sc.noisy.from.Store(uint64(from))
}

// maxOverflow bounds surplus.records, to about 5 MB.
const maxOverflow = 64 << 10

// surplus counts what batches hold beyond BatchBytes. Matching usually waits for a full batch,
// and so does every question behind it in the log. If the publishers wait instead, matching
// goes on, and the batch is written in pieces. Owned by the loop.
type overflow struct {
	records int // the sum of pending.surplus
	batches int // how many pendings are large
}

// mayOverflow reports whether the entry that is being matched may go into a full batch for sub
// without stopping the matching.
func (sc *scheduler) mayOverflow(sub *Sub, step *step) bool {
	waits := step.noisy || step.publishersWait
	return waits && !sub.mirrors && sc.overflow.records < maxOverflow
}

// scheduleOverflow is schedule for an entry that has taken p to BatchBytes or beyond.
func (sc *scheduler) scheduleOverflow(p *unsentBatch, e *stream.Entry, noisy bool) {
	p.overflow++
	sc.overflow.records++
	if noisy { // only the flood waits
		sc.scheduleNoisy(p, e)
		return
	}
	if !p.large {
		p.large = true
		sc.overflow.batches++
	}
	if e.Awaited {
		sc.makeDue(p, rankAwaited, e.Pos())
	} else {
		sc.makeDue(p, rankUrgent, e.Pos())
	}
}

// endOverflow stops counting a pending that is written or dropped.
func (sc *scheduler) endOverflow(p *unsentBatch) {
	sc.overflow.records -= p.overflow
	if p.large {
		sc.overflow.batches--
	}
}

// splitPiece leaves an open pending about BatchBytes of its records, and returns the others.
// A small rest would not be worth a write of its own. The records of one entry stay together,
// because a member resumes at an entry.
func (sc *scheduler) splitPiece(p *unsentBatch) (remainder []Record) {
	inline := len(p.recs) <= len(p.few) // that memory is recycled with p
	if p.overflow == 0 || p.size < 2*sc.limits.BatchBytes || inline {
		return nil
	}
	var n, size int
	for n < len(p.recs) && (size < sc.limits.BatchBytes || p.recs[n].entry == p.recs[n-1].entry) {
		size += int(p.recs[n].size)
		n++
	}
	remainder = p.recs[n:]
	p.recs = p.recs[:n:n]
	return remainder
}

// openRemainder makes the records that splitPiece has taken from p, which is now sealed, the group's
// open batch. That takes over the age and rank of p, and keeps the same publishers waiting.
func (sc *scheduler) openRemainder(p *unsentBatch, remainder []Record) {
	g, next := p.group, sc.newUnsent()
	next.group, next.rank = g, p.rank
	next.first, next.firstBytes = p.first, p.firstBytes
	next.cause, next.planned = p.cause, p.planned
	next.recs, next.size = remainder, sizeOf(remainder)
	next.overflow, next.large = p.overflow, p.large
	p.overflow, p.large = 0, false
	for i := range remainder { // the trailer of p may have taken an ordinal, and they must rise
		remainder[i].n = g.n
		g.n++
	}
	g.open = next
	sc.unsent.insertAfter(p, next, byAge)
	if p.noisyAt != 0 {
		next.noisyAt = p.noisyAt
		sc.noisy.due.insertAfter(p, next, byNoisy)
	}
}
