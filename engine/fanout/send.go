package fanout

import (
	"math"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// sendDue writes the batches that are due. It returns false when the deadline came
// first.
func (s *Set) sendDue(oldest bool, deadline time.Time) bool {
	for p := s.nextDue(oldest); p != nil; p = s.nextDue(oldest) {
		if !s.send(p, deadline) {
			s.noteUnwritten()
			return false
		}
		s.finish(p)
	}
	if s.pass.left > 0 { // the others were dropped with their groups
		s.pass.left = 0
		s.endPass()
	}
	return true
}

// nextDue returns the first batch of the highest rank, or the oldest among the first
// of each rank. It returns nil if none is due.
func (s *Set) nextDue(oldest bool) (next *unsentBatch) {
	for r := rankAwaited; r >= s.lowestDue(); r-- {
		if p := s.due[r].head; p != nil && (next == nil || (oldest && p.first < next.first)) {
			next = p
		}
	}
	return next
}

func (s *Set) dueCount() (n int) {
	for r := s.lowestDue(); r < ranks; r++ {
		n += s.due[r].count
	}
	return n
}

// lowestDue leaves out routine batches during a rest, unless matching waits for them.
func (s *Set) lowestDue() rank {
	if s.pause.Scheduled() && !s.blocked() {
		return rankUrgent
	}
	return rankState
}

// send writes p to the members from p.next on, and reports whether all were served.
// A panic ends the group: one broken frame must not stop the loop.
func (s *Set) send(p *unsentBatch, deadline time.Time) (served bool) {
	g := p.group
	defer s.endOnPanic(g)
	served = true
	if p.batch == nil {
		s.seal(p)
	}
	b := p.batch
	if g.coding.encodes(g.compress) && !s.encodeGroup(g, deadline) {
		return false
	}
	for p.next < len(g.members) {
		m := g.members[p.next]
		p.next++
		switch {
		case m == nil:
			continue
		case m.cursor <= p.first:
			s.deliver(m, b)
		default: // it joined later, or has had a part for the sake of a reply
			s.deliverAlone(m, slices.Clone(recordsFrom(b.recs, m.cursor)))
		}
		if m.answers {
			m.answers = false
			m.proceed()
		}
		s.pass.writes++
		checksClock := s.pass.writes%s.limits.LookWrites == 0 || p.noisyAt != 0 // a flood's writes are long
		if checksClock && !s.lp.Now().Before(deadline) {
			return false
		}
	}
	return true
}

// seal moves the records of p into a batch, and builds its bytes.
func (s *Set) seal(p *unsentBatch) {
	g, b := p.group, s.newBatch()
	remainder := s.splitPiece(p)
	b.recs, b.refs = append(b.recs, p.recs...), 1
	if g.delays {
		b.recs = slices.DeleteFunc(b.recs, withdrawn)
	}
	s.closeOpen(p)
	g.sealed, p.batch = p, b
	if r, ok := g.trailerOf(b.recs); ok {
		b.recs, b.trailers = append(b.recs, r), 1
	}
	if len(remainder) > 0 {
		s.openRemainder(p, remainder)
	}
	b.size = sizeOf(b.recs)
	s.chooseCompression(g)
	g.build(b)
}

// finish ends a pending that was sent, and queues the group's next one if it is due.
func (s *Set) finish(p *unsentBatch) {
	g, b := p.group, p.batch
	s.pass.late = max(s.pass.late, s.log.Age(p.cause)-p.planned)
	s.pass.eager = s.pass.eager || !g.delays
	s.retire(p)
	b.refs--
	if b.refs == 0 {
		s.recycle(b)
	}
	g.sealed = nil
	g.compact()
	if g.lagging == 0 {
		g.recent = nil
	}
	if g.empty() {
		s.dropGroup(g)
	} else if next := g.open; next != nil && next.rank != rankHeld {
		s.due[next.rank].push(next, byTurn)
	}
	s.pass.left--
	if s.pass.left == 0 {
		s.endPass()
	}
}

// deliver hands a batch to one member: to its socket when it owes nothing, else to
// its private queue.
func (s *Set) deliver(m *Member, b *Batch) {
	if len(b.recs) == 0 {
		return
	}
	if m.behind() {
		m.enqueue(b)
		return
	}
	s.count(b)
	if !m.out.writeBatch(b) {
		s.stats.ShortWrite++
		b.recsHeld = true
		m.setLagging(true)
		m.watch()
	}
}

// deliverAlone is deliver for records that only m gets. It compresses nothing, and
// retains recs.
func (s *Set) deliverAlone(m *Member, recs []Record) {
	b := &Batch{recs: recs, size: sizeOf(recs)}
	if !m.behind() {
		var q runQueue
		q.push(recs, int64(b.size), nil)
		b = q.build(m.group.subs, m.group.coding, math.MaxInt)
	}
	s.deliver(m, b)
}

func (s *Set) count(b *Batch) {
	s.stats.Writes++
	s.stats.SavedBytes += int64(b.saved)
	s.stats.Deliveries += int64(len(b.recs) - b.trailers)
	s.stats.Bytes += int64(len(b.bytes))
}

// unserved returns the records that the group of a live member counts, and that
// the member has not got yet: those of the sealed batch and of the open one.
func (m *Member) unserved() (sealed, open []Record) {
	if p := m.group.sealed; p != nil && int(m.place) >= p.next {
		sealed = recordsFrom(p.batch.recs, m.cursor)
	}
	if p := m.group.open; p != nil {
		open = recordsFrom(p.recs, m.cursor)
	}
	return sealed, open
}

// servedUpTo returns the position up to which a live member was served.
func (s *Set) servedUpTo(m *Member) stream.Pos {
	switch sealed, open := m.unserved(); {
	case len(sealed) > 0:
		return sealed[0].entry.Pos()
	case len(open) > 0:
		return open[0].entry.Pos()
	}
	return s.cursor
}
