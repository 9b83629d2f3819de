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

// Drain implements loop.Drainer. It alternates between matching, writing the
// batches that are due, and members that are catching up, until deadline.
func (s *Set) Drain(deadline time.Time) (more bool) {
	s.reportBehind()
	turn := s.fullTurns % turnCycle
	s.fullTurns++
	if turn == lowPriorityTurn && !s.runLowPriority(deadline) {
		return true
	}
	for s.serveLive(turn == oldestTurn, deadline) {
		s.fullTurns = 0
		if !s.runLowPriority(deadline) {
			return true
		}
		if !s.hasReady() && !s.hasUnmatched() {
			return false
		}
		if !s.lp.Now().Before(deadline) {
			return true
		}
	}
	return true
}

// hasUnmatched reports whether the log has entries to match.
func (s *Set) hasUnmatched() bool { return s.active.Load() && s.log.Next() != s.cursor }

// serveLive takes one step of matching and writes what is due. It returns false
// when the deadline came first.
func (s *Set) serveLive(oldest bool, deadline time.Time) bool {
	matches := s.hasUnmatched() && !s.blocked()
	if !matches && (s.pass.left > 0 || s.dueCount() == 0) {
		return s.sendDue(oldest, deadline)
	}
	now, until := s.lp.Now(), deadline
	if s.dueCount() > 0 {
		until = deadline.Add(-loop.PassBudget / 2) // the rest is for writes
	}
	if least := now.Add(minMatch); until.Before(least) {
		until = least
	}
	if matches {
		s.matchNew(now, until)
	}
	if s.pass.left <= 0 {
		s.stats.Passes++
		if s.pass = (pass{left: s.dueCount(), began: now}); s.pass.left == 0 {
			s.endPass()
		}
	}
	return s.sendDue(oldest, deadline)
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
	took := now.Sub(s.pass.began)
	if took >= minPause && s.pass.eager && s.others > 0 && (s.due[rankRoutine].count > 0 || s.hasUnmatched()) {
		s.lp.Schedule(&s.pause, now.Add(min(took, maxPause)))
	}
	s.durations.observe(took)
	if s.pass.writes > 0 {
		s.ObserveDelay(s.pass.late)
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
	if !s.resume(deadline) {
		return false
	}
	late := s.lateRounds
	s.lateRounds++
	if late%2 == 1 && !s.runJob(1+late/2%(jobs-1), deadline) {
		return false
	}
	for d := distanceNear; d < distances && s.hasReady(); d++ {
		if !s.feedReady(d, deadline) {
			return false
		}
	}
	if !s.runChecks(deadline) || !s.skipUnmatched(deadline) {
		return false
	}
	s.lateRounds = 0
	return true
}

func (s *Set) runJob(job int, deadline time.Time) bool {
	switch job {
	case jobStallChecks:
		return s.runChecks(deadline)
	case jobSkip:
		return s.skipUnmatched(deadline)
	}
	return s.feedReady(distance(job), deadline)
}
