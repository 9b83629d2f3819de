package fanout

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// pass measures how long a loop takes for as many batches as were due at one time.
// Matching goes on meanwhile, and the next pass covers what that makes due.
type pass struct {
	left   int // batches; 0 between passes
	writes int
	eager  bool // it has written to a group without a delay
	began  time.Time
	late   time.Duration // the longest delay of an entry, beyond the planned one
}

// When writes fill turn after turn, chores go first in one turn of each cycle, and
// the oldest batches in another, so that nothing starves.
const (
	turnCycle       = 4
	lowPriorityTurn = 2
	oldestTurn      = 3
)

// The passes that earn a rest, and the longest rest.
const (
	minPause = 2 * time.Millisecond
	maxPause = 20 * time.Millisecond
)

// minMatch is the least time for a step of matching, even if mail has used up the turn.
// A question has no rank until it is matched.
const minMatch = loop.PassBudget / 2

// Drain implements loop.Drainer. It is one turn of the loop: it matches new entries, writes
// the batches that are due, and spends the remaining time on low-priority work. It repeats
// that until nothing is left or the deadline passes, and reports whether work remains.
func (s *Set) Drain(deadline time.Time) (more bool) {
	s.reportBehind()
	// Under overload the usual order would starve some work; see turnCycle.
	phase := s.turn.fullTurns % turnCycle
	s.turn.fullTurns++
	if phase == lowPriorityTurn && !s.runLowPriority(deadline) {
		return true
	}
	for {
		s.matchStep(deadline)
		if !s.sendDue(phase == oldestTurn, deadline) {
			return true
		}
		s.turn.fullTurns = 0
		if !s.runLowPriority(deadline) {
			return true
		}
		if !s.catchUp.hasReady() && !s.matcher.hasUnmatched() {
			return false
		}
		if !s.lp.Now().Before(deadline) {
			return true
		}
	}
}

// hasUnmatched reports whether the log has entries to match.
func (mt *matcher) hasUnmatched() bool { return mt.active.Load() && mt.log.Next() != mt.cursor }

// matchStep matches new entries for a part of the turn, unless matching has to wait for a
// batch to be written. If no pass is being measured, it begins one.
func (s *Set) matchStep(deadline time.Time) {
	sc, matched := &s.scheduler, s.matcher.offset()
	canMatch := s.matcher.hasUnmatched() && !sc.blocked(matched)
	if !canMatch && (s.turn.pass.left > 0 || sc.dueCount(matched) == 0) {
		return
	}
	now, until := s.lp.Now(), deadline
	if sc.dueCount(matched) > 0 {
		until = deadline.Add(-loop.PassBudget / 2) // leave time for the writes
	}
	if least := now.Add(minMatch); until.Before(least) {
		until = least
	}
	if canMatch {
		s.matchNew(now, until)
	}
	if s.turn.pass.left <= 0 {
		s.beginPass(now)
	}
}

// beginPass starts to measure how long the batches that are due now take to write.
func (s *Set) beginPass(now time.Time) {
	s.stats.Passes++
	s.turn.pass = pass{left: s.scheduler.dueCount(s.matcher.offset()), began: now}
	if s.turn.pass.left == 0 {
		s.endPass()
	}
}

// turnState is what one turn of the loop remembers for the next.
type turnState struct {
	pass       pass
	fullTurns  int // consecutive turns that ended with batches still due
	lateRounds int // consecutive rounds of low-priority work that the deadline interrupted
}

// endPass records a pass, and rests if the next would follow at once. Busy loops
// would otherwise fill all cores with writes of few events. Several loops each have
// shorter passes than a single one would, so a rest as long as the pass costs no
// latency against that.
//
// Tried and dropped: a rest for a single loop saves a third of its CPU, but adds
// 60 % to its p99.
func (s *Set) endPass() {
	now := s.lp.Now()
	took := now.Sub(s.turn.pass.began)
	if took >= minPause && s.turn.pass.eager && s.others > 0 && (s.scheduler.due[rankRoutine].count > 0 || s.matcher.hasUnmatched()) {
		s.lp.Schedule(&s.scheduler.pause, now.Add(min(took, maxPause)))
	}
	s.timings.passes.observe(took)
	if s.turn.pass.writes > 0 {
		s.ObserveDelay(s.turn.pass.late)
	}
}

// The chores, most pressing first. Those before jobStallChecks feed the members of one distance.
const (
	jobStallChecks = int(distances) + iota
	jobSkip
	jobs
)

// runLowPriority serves the members that need more than their group's batches. It
// returns false when the deadline came first. While that goes on, every other round
// begins with one of the later chores, in rotation, so that none starves (FANOUT-9).
func (s *Set) runLowPriority(deadline time.Time) bool {
	if !s.catchUp.resume(deadline) {
		return false
	}
	late := s.turn.lateRounds
	s.turn.lateRounds++
	if late%2 == 1 && !s.runJob(1+late/2%(jobs-1), deadline) {
		return false
	}
	for d := distanceNear; d < distances && s.catchUp.hasReady(); d++ {
		if !s.catchUp.feedReady(d, deadline) {
			return false
		}
	}
	if !s.slow.runChecks(deadline) || !s.catchUp.skipUnmatched(deadline) {
		return false
	}
	s.turn.lateRounds = 0
	return true
}

func (s *Set) runJob(job int, deadline time.Time) bool {
	switch job {
	case jobStallChecks:
		return s.slow.runChecks(deadline)
	case jobSkip:
		return s.catchUp.skipUnmatched(deadline)
	}
	return s.catchUp.feedReady(distance(job), deadline)
}
