package fanout

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// delayedMembers bounds a group that may wait, so that its writes take about
	// two turns and equal subscribers get different deadlines.
	delayedMembers = 256
	// spreadMembers is the least number of members whose deadlines are spread over
	// a whole delay. Fewer are written within 10 ms, which is no spike.
	spreadMembers = 1000
	// timerSlack is how late a timer may fire.
	timerSlack = loop.TimerTick + loop.PassBudget
	// A batch is sent early once the window has moved by 1/earlyShare. Matching
	// waits for it at 1/blockShare, so a member that leaves its group can still
	// read from the log what it has not got.
	earlyShare = 8
	blockShare = 4
)

// schedule decides when p is sent, now that it has a record of e for sub.
//
// A write costs far more than its bytes, so a batch waits for more records as long as its
// subscribers allow. The first case that matches decides. A batch only ever rises in rank:
// a question that joins routine events takes them along, which keeps their order.
func (s *Set) schedule(p *unsentBatch, e *stream.Entry, sub *Sub) {
	switch {
	case p.size >= s.limits.BatchBytes && s.mayOverflow(sub):
		// The batch is full, but the publishers can wait in place of the matching. So a
		// question further on in the log need not wait for this write.
		s.scheduleOverflow(p, e, sub)
	case p.size >= s.limits.BatchBytes && (!sub.mirrors || int64(p.size) >= s.mirrorBatchBytes()):
		// A full batch stops the matching for every group of the loop, so it is written
		// first.
		if !p.full {
			p.full = true
			s.full++
		}
		s.makeDue(p, rankAwaited, e.Pos())
	case s.step.noisy && s.noisyIsDue(p, e, sub):
		// A flood's entries rank as routine, even its questions. Otherwise one fleet could
		// fill the urgent queues ahead of all others.
		s.scheduleNoisy(p, e)
	case e.Awaited:
		s.makeDue(p, rankAwaited, e.Pos())
	case e.Urgent:
		s.makeDue(p, rankUrgent, e.Pos())
	case p.rank != rankHeld:
		// The batch is due already, and a routine entry goes along.
	case sub.DelayMillis == 0:
		s.makeDue(p, rankRoutine, e.Pos())
	case p.delay == 0 || sub.DelayMillis < p.delay || s.step.arrival.Before(p.arrival):
		// The first record sets the timer. A later one can be due earlier if its subscription
		// has a shorter delay, or if it arrived earlier: a commit is ordered by fleet, not by
		// time.
		s.hold(p, e, sub.DelayMillis)
	}
}

// mirrorBatchBytes is BatchBytes for a mirror, whose entries come in bursts. Full
// batches would stop the matching of events until the whole burst is written.
func (s *Set) mirrorBatchBytes() int64 { return s.limits.SoftBytes * 3 / 4 }

// leastRank returns the rank of the group's batch when its timer fires.
func (g *Group) leastRank() rank {
	if len(g.subs) == 1 && g.subs[0].mirrors {
		return rankState
	}
	return rankRoutine
}

// hold sets the timer of p for an entry, unless it fires earlier anyway.
// Of the groups that one step of matching holds, each waits less than the one
// before, in proportion to its members. They stay out of step from then on.
func (s *Set) hold(p *unsentBatch, e *stream.Entry, millis uint16) {
	pos, arrival := e.Pos(), s.step.arrival
	if p.delay != 0 && arrival.Before(p.arrival) {
		millis = min(millis, p.delay)
	}
	delay := time.Duration(millis) * time.Millisecond
	all := max(s.members, spreadMembers)
	before := s.step.held / delayedMembers * delayedMembers
	s.step.held += len(p.group.members)
	wait := (delay - timerSlack) * time.Duration(max(all-before, 0)) / time.Duration(all)
	due := s.lastFlush(arrival.Add(wait), flushInterval(millis))
	switch {
	case !due.After(s.step.began):
		s.makeDue(p, p.group.leastRank(), pos)
	case p.delay == 0 || due.Before(p.due):
		p.due = due
		p.cause = pos
		p.planned = due.Sub(s.step.since)
		s.lp.Schedule(&p.timer, due)
	}
	p.delay, p.arrival = millis, arrival
}

// hurry raises p because of the entry at cause.
func (s *Set) makeDue(p *unsentBatch, to rank, cause stream.Pos) {
	if p.rank == rankHeld {
		p.cause, p.planned = cause, 0
		s.lp.Cancel(&p.timer)
	}
	s.raise(p, to)
}

// raise gives p at least the rank to. A group has one pending in the queues at a
// time, so an open one raises the sealed one, and is queued when that is sent.
func (s *Set) raise(p *unsentBatch, to rank) {
	if p.rank >= to {
		return
	}
	if sealed := p.group.sealed; sealed != nil && sealed != p {
		p.rank = to
		s.raise(sealed, to)
		return
	}
	s.due[p.rank].remove(p, byTurn)
	p.rank = to
	s.due[to].push(p, byTurn)
}

// older reports whether the window has moved by 1/share since p was opened.
func (s *Set) older(p *unsentBatch, share int) bool {
	entries, bytes := s.log.Capacity()
	return int(s.cursor-p.first) >= entries/share || s.passed.Load()-p.firstBytes >= bytes/int64(share)
}

// makeOldDue makes due what the window has moved away from.
func (s *Set) makeOldDue() {
	for ; s.firstRecent != nil && s.older(s.firstRecent, earlyShare); s.firstRecent = s.firstRecent.links[byAge].next {
		s.makeDue(s.firstRecent, rankRoutine, s.cursor-1)
	}
}

// blocked reports whether matching has to wait for a batch to be sent.
func (s *Set) blocked() bool {
	return s.full > 0 || (s.unsent.head != nil && s.older(s.unsent.head, blockShare))
}

// held reports whether all that a live member is owed waits for a timer.
func (m *Member) held() bool {
	sealed, _ := m.unserved()
	return len(sealed) == 0 && m.group.open != nil && m.group.open.rank == rankHeld
}

// sendHeld sends a member what its group holds back. The others go on waiting.
func (m *Member) sendHeld() {
	g := m.group
	defer m.set.endOnPanic(g)
	_, open := m.unserved()
	recs := slices.DeleteFunc(slices.Clone(open), withdrawn)
	if r, ok := g.trailerOf(recs); ok {
		recs = append(recs, r)
	}
	m.cursor = m.set.cursor
	m.set.deliverAlone(m, recs)
}
