package fanout

import (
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

// scheduler owns the unsent batches of all groups, and decides when each is written. It also
// tells publishers when to wait (scheduler_backpressure.go), and lets the loop sleep while no
// batch is due (scheduler_sleep.go).
//
// Invariants:
//
//   - Every unsent batch is in unsent. It either waits for its timer (rankHeld), is in the
//     due list of its rank, or waits behind its group's sealed batch.
//   - A group has at most one batch in the due lists, so its events are written in order.
//   - A batch's rank never falls.
type scheduler struct {
	// Immutable after construction.
	lp     *loop.Loop
	log    *stream.Log
	limits Limits

	// Owned by the loop, except for the atomic fields inside sleep, noisy and behind.
	unsent      batchList        // all unsent batches, oldest first
	firstRecent *unsentBatch     // the oldest of them that makeOldDue has not made due
	due         [ranks]batchList // ready to be written, by rank; due[rankHeld] stays empty
	full        int              // how many open batches are full and stop the matching
	pause       loop.Timer       // while it is set, routine batches wait; see Set.endPass
	sleep       flushSleep
	noisy       noisyBatches
	overflow    overflow
	behind      behind

	spare      []*unsentBatch // free list
	records    [][]Record     // free list
	recordRoom int            // the total capacity of records
}

func (sc *scheduler) init(lp *loop.Loop, log *stream.Log, limits Limits) {
	sc.lp, sc.log = lp, log
	sc.limits = limits
	sc.pause.Fire = func() {} // the turn that follows writes the batches
	sc.sleep.delays = map[uint16]int{}
	sc.sleep.timer.Fire = func() { sc.sleep.on.Store(false) } // the turn goes on to read the log
}

// schedule decides when p is sent, now that it has a record of e for sub.
//
// A write costs far more than its bytes, so a batch waits for more records as long as its
// subscribers allow. The first case that matches decides. A batch only ever rises in rank:
// a question that joins routine events takes them along, which keeps their order.
func (sc *scheduler) schedule(p *unsentBatch, e *stream.Entry, sub *Sub, step *step, members int) {
	switch {
	case p.size >= sc.limits.BatchBytes && sc.mayOverflow(sub, step):
		// The batch is full, but the publishers can wait in place of the matching. So a
		// question further on in the log need not wait for this write.
		sc.scheduleOverflow(p, e, step.noisy)
	case p.size >= sc.limits.BatchBytes && (!sub.mirrors || int64(p.size) >= sc.mirrorBatchBytes()):
		// A full batch stops the matching for every group of the loop, so it is written
		// first.
		if !p.full {
			p.full = true
			sc.full++
		}
		sc.makeDue(p, rankAwaited, e.Pos())
	case step.noisy && sc.noisyIsDue(p, e, sub):
		// A flood's entries rank as routine, even its questions. Otherwise one fleet could
		// fill the urgent queues ahead of all others.
		sc.scheduleNoisy(p, e)
	case e.Awaited:
		sc.makeDue(p, rankAwaited, e.Pos())
	case e.Urgent:
		sc.makeDue(p, rankUrgent, e.Pos())
	case p.rank != rankHeld:
		// The batch is due already, and a routine entry goes along.
	case sub.DelayMillis == 0:
		sc.makeDue(p, rankRoutine, e.Pos())
	case p.delay == 0 || sub.DelayMillis < p.delay || step.arrival.Before(p.arrival):
		// The first record sets the timer. A later one can be due earlier if its subscription
		// has a shorter delay, or if it arrived earlier: a commit is ordered by fleet, not by
		// time.
		sc.hold(p, e, sub.DelayMillis, step, members)
	}
}

// mirrorBatchBytes is BatchBytes for a mirror, whose entries come in bursts. Full
// batches would stop the matching of events until the whole burst is written.
func (sc *scheduler) mirrorBatchBytes() int64 { return sc.limits.SoftBytes * 3 / 4 }

// hold sets the timer of p for an entry, unless it fires earlier anyway.
// Of the groups that one step of matching holds, each waits less than the one
// before, in proportion to its members. They stay out of step from then on.
func (sc *scheduler) hold(p *unsentBatch, e *stream.Entry, millis uint16, step *step, members int) {
	pos, arrival := e.Pos(), step.arrival
	if p.delay != 0 && arrival.Before(p.arrival) {
		millis = min(millis, p.delay)
	}
	delay := time.Duration(millis) * time.Millisecond
	all := max(members, spreadMembers)
	before := step.held / delayedMembers * delayedMembers
	step.held += len(p.group.members)
	wait := (delay - timerSlack) * time.Duration(max(all-before, 0)) / time.Duration(all)
	due := sc.lastFlush(arrival.Add(wait), flushInterval(millis))
	switch {
	case !due.After(step.began):
		sc.makeDue(p, p.group.leastRank(), pos)
	case p.delay == 0 || due.Before(p.due):
		p.due = due
		p.cause = pos
		p.planned = due.Sub(step.since)
		sc.lp.Schedule(&p.timer, due)
	}
	p.delay, p.arrival = millis, arrival
}

// hurry raises p because of the entry at cause.
func (sc *scheduler) makeDue(p *unsentBatch, to rank, cause stream.Pos) {
	if p.rank == rankHeld {
		p.cause, p.planned = cause, 0
		sc.lp.Cancel(&p.timer)
	}
	sc.raise(p, to)
}

// raise gives p at least the rank to. A group has one pending in the queues at a
// time, so an open one raises the sealed one, and is queued when that is sent.
func (sc *scheduler) raise(p *unsentBatch, to rank) {
	if p.rank >= to {
		return
	}
	if sealed := p.group.sealed; sealed != nil && sealed != p {
		p.rank = to
		sc.raise(sealed, to)
		return
	}
	sc.due[p.rank].remove(p, byTurn)
	p.rank = to
	sc.due[to].push(p, byTurn)
}

// older reports whether the window has moved by 1/share since p was opened.
func (sc *scheduler) older(p *unsentBatch, matched logOffset, share int) bool {
	entries, bytes := sc.log.Capacity()
	return int(matched.pos-p.first) >= entries/share || matched.bytes-p.firstBytes >= bytes/int64(share)
}

// makeOldDue makes due what the window has moved away from.
func (sc *scheduler) makeOldDue(matched logOffset) {
	for ; sc.firstRecent != nil && sc.older(sc.firstRecent, matched, earlyShare); sc.firstRecent = sc.firstRecent.links[byAge].next {
		sc.makeDue(sc.firstRecent, rankRoutine, matched.pos-1)
	}
}

// blocked reports whether matching has to wait for a batch to be sent.
func (sc *scheduler) blocked(matched logOffset) bool {
	return sc.full > 0 || (sc.unsent.head != nil && sc.older(sc.unsent.head, matched, blockShare))
}

// queueOpen is called when the sealed batch of g has been written. If the group's open batch
// became due meanwhile, it now takes its place in the due lists.
func (sc *scheduler) queueOpen(g *Group) {
	if p := g.open; p != nil && p.rank != rankHeld {
		sc.due[p.rank].push(p, byTurn)
	}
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
