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
	for {
		p := s.scheduler.nextDue(oldest, s.matcher.offset())
		if p == nil {
			break
		}
		if !s.send(p, deadline) {
			s.scheduler.noteUnwritten()
			s.reportBehind()
			return false
		}
		s.finish(p)
	}
	if s.turn.pass.left > 0 { // the others were dropped with their groups
		s.turn.pass.left = 0
		s.endPass()
	}
	return true
}

// nextDue returns the first batch of the highest rank, or the oldest among the first
// of each rank. It returns nil if none is due.
func (sc *scheduler) nextDue(oldest bool, matched logOffset) (next *unsentBatch) {
	lowest := sc.lowestDue(matched)
	for r := rankAwaited; r >= lowest; r-- {
		if p := sc.due[r].head; p != nil && (next == nil || (oldest && p.first < next.first)) {
			next = p
		}
	}
	return next
}

func (sc *scheduler) dueCount(matched logOffset) (n int) {
	for r := sc.lowestDue(matched); r < ranks; r++ {
		n += sc.due[r].count
	}
	return n
}

// lowestDue leaves out routine batches during a rest, unless matching waits for them.
func (sc *scheduler) lowestDue(matched logOffset) rank {
	if sc.pause.Scheduled() && !sc.blocked(matched) {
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
	if g.coding.encodes(g.compress) && !s.compressor.encodeGroup(g, deadline) {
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
		s.turn.pass.writes++
		checksClock := s.turn.pass.writes%s.limits.LookWrites == 0 || p.noisyAt != 0 // a flood's writes are long
		if checksClock && !s.lp.Now().Before(deadline) {
			return false
		}
	}
	return true
}

// seal moves the records of p into a batch, and builds its bytes.
func (s *Set) seal(p *unsentBatch) {
	g, b := p.group, s.memory.batches.get()
	remainder := s.scheduler.splitPiece(p)
	b.recs, b.refs = append(b.recs, p.recs...), 1
	if g.delays {
		b.recs = slices.DeleteFunc(b.recs, withdrawn)
	}
	s.scheduler.closeOpen(p)
	g.sealed, p.batch = p, b
	if r, ok := g.trailerOf(b.recs); ok {
		b.recs, b.trailers = append(b.recs, r), 1
	}
	if len(remainder) > 0 {
		s.scheduler.openRemainder(p, remainder)
	}
	b.size = sizeOf(b.recs)
	g.chooseCompression(s.others)
	g.build(b)
}

// finish ends a pending that was sent, and queues the group's next one if it is due.
func (s *Set) finish(p *unsentBatch) {
	g, b := p.group, p.batch
	s.turn.pass.late = max(s.turn.pass.late, s.log.Age(p.cause)-p.planned)
	s.turn.pass.eager = s.turn.pass.eager || !g.delays
	if s.scheduler.retire(p, s.matcher.cursor) {
		s.notifyProgress()
	}
	b.refs--
	if b.refs == 0 {
		s.memory.batches.put(b)
	}
	g.sealed = nil
	g.compact()
	if g.lagging == 0 {
		g.recent = nil
	}
	if g.empty() {
		s.dropGroup(g)
	} else {
		s.scheduler.queueOpen(g)
	}
	s.turn.pass.left--
	if s.turn.pass.left == 0 {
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
	s.stats.countWrite(b)
	if !m.out.writeBatch(b) {
		s.stats.ShortWrite++
		b.recsHeld = true
		m.setLagging(true)
		m.set.slow.watch(m)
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

func (s *Stats) countWrite(b *Batch) {
	s.Writes++
	s.SavedBytes += int64(b.saved)
	s.Deliveries += int64(len(b.recs) - b.trailers)
	s.Bytes += int64(len(b.bytes))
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
func (mt *matcher) servedUpTo(m *Member) stream.Pos {
	switch sealed, open := m.unserved(); {
	case len(sealed) > 0:
		return sealed[0].entry.Pos()
	case len(open) > 0:
		return open[0].entry.Pos()
	}
	return mt.cursor
}
