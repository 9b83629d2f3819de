package fanout

import "github.com/sluice-relay/sluice/engine/stream"

// maxSurplus bounds surplus.records, to about 5 MB.
const maxSurplus = 64 << 10

// surplus counts what batches hold beyond BatchBytes. Matching usually waits for a full batch,
// and so does every question behind it in the log. If the publishers wait instead, matching
// goes on, and the batch is written in pieces. Owned by the loop.
type surplus struct {
	records int // the sum of pending.surplus
	batches int // how many pendings are large
}

// mayExceed reports whether the entry that is being matched may go into a full batch for sub
// without stopping the matching.
func (s *Set) mayExceed(sub *Sub) bool {
	waits := s.step.flood || s.PublishersWait
	return waits && !sub.mirrors && s.surplus.records < maxSurplus
}

// scheduleSurplus is schedule for an entry that has taken p to BatchBytes or beyond.
func (s *Set) scheduleSurplus(p *pending, e *stream.Entry, sub *Sub) {
	p.surplus++
	s.surplus.records++
	if s.step.flood { // only the flood waits
		s.scheduleFlood(p, e)
		return
	}
	if !p.large {
		p.large = true
		s.surplus.batches++
	}
	if e.Awaited {
		s.hurry(p, rankAwaited, e.Pos())
	} else {
		s.hurry(p, rankUrgent, e.Pos())
	}
}

// endSurplus stops counting a pending that is written or dropped.
func (s *Set) endSurplus(p *pending) {
	s.surplus.records -= p.surplus
	if p.large {
		s.surplus.batches--
	}
}

// cutPiece leaves an open pending about BatchBytes of its records, and returns the others.
// A small rest would not be worth a write of its own. The records of one entry stay together,
// because a member resumes at an entry.
func (s *Set) cutPiece(p *pending) (rest []Record) {
	inline := len(p.recs) <= len(p.few) // that memory is recycled with p
	if p.surplus == 0 || p.size < 2*s.limits.BatchBytes || inline {
		return nil
	}
	var n, size int
	for n < len(p.recs) && (size < s.limits.BatchBytes || p.recs[n].entry == p.recs[n-1].entry) {
		size += int(p.recs[n].size)
		n++
	}
	rest = p.recs[n:]
	p.recs = p.recs[:n:n]
	return rest
}

// openRest makes the records that cutPiece has taken from p, which is now sealed, the group's
// open batch. That takes over the age and rank of p, and keeps the same publishers waiting.
func (s *Set) openRest(p *pending, rest []Record) {
	g, next := p.group, s.newPending()
	next.group, next.rank = g, p.rank
	next.first, next.firstBytes = p.first, p.firstBytes
	next.cause, next.planned = p.cause, p.planned
	next.recs, next.size = rest, sizeOf(rest)
	next.surplus, next.large = p.surplus, p.large
	p.surplus, p.large = 0, false
	for i := range rest { // the trailer of p may have taken an ordinal, and they must rise
		rest[i].n = g.n
		g.n++
	}
	g.open = next
	s.unsent.insertAfter(p, next, byAge)
	if p.floodAt != 0 {
		next.floodAt = p.floodAt
		s.floods.due.insertAfter(p, next, byFlood)
	}
}
