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
func (s *Set) mayOverflow(sub *Sub) bool {
	waits := s.step.noisy || s.PublishersWait
	return waits && !sub.mirrors && s.overflow.records < maxOverflow
}

// scheduleOverflow is schedule for an entry that has taken p to BatchBytes or beyond.
func (s *Set) scheduleOverflow(p *unsentBatch, e *stream.Entry, sub *Sub) {
	p.overflow++
	s.overflow.records++
	if s.step.noisy { // only the flood waits
		s.scheduleNoisy(p, e)
		return
	}
	if !p.large {
		p.large = true
		s.overflow.batches++
	}
	if e.Awaited {
		s.makeDue(p, rankAwaited, e.Pos())
	} else {
		s.makeDue(p, rankUrgent, e.Pos())
	}
}

// endOverflow stops counting a pending that is written or dropped.
func (s *Set) endOverflow(p *unsentBatch) {
	s.overflow.records -= p.overflow
	if p.large {
		s.overflow.batches--
	}
}

// splitPiece leaves an open pending about BatchBytes of its records, and returns the others.
// A small rest would not be worth a write of its own. The records of one entry stay together,
// because a member resumes at an entry.
func (s *Set) splitPiece(p *unsentBatch) (remainder []Record) {
	inline := len(p.recs) <= len(p.few) // that memory is recycled with p
	if p.overflow == 0 || p.size < 2*s.limits.BatchBytes || inline {
		return nil
	}
	var n, size int
	for n < len(p.recs) && (size < s.limits.BatchBytes || p.recs[n].entry == p.recs[n-1].entry) {
		size += int(p.recs[n].size)
		n++
	}
	remainder = p.recs[n:]
	p.recs = p.recs[:n:n]
	return remainder
}

// openRemainder makes the records that splitPiece has taken from p, which is now sealed, the group's
// open batch. That takes over the age and rank of p, and keeps the same publishers waiting.
func (s *Set) openRemainder(p *unsentBatch, remainder []Record) {
	g, next := p.group, s.newUnsent()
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
	s.unsent.insertAfter(p, next, byAge)
	if p.noisyAt != 0 {
		next.noisyAt = p.noisyAt
		s.noisy.due.insertAfter(p, next, byNoisy)
	}
}
