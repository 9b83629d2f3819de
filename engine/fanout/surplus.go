package fanout

import "github.com/sluice-relay/sluice/engine/stream"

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
