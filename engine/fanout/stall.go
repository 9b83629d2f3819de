package fanout

import "time"

// stallChecks is how many checks in a row must find that a socket has taken
// nothing. Counting checks instead of time means that a pause of the relay's
// own process makes no reader look stalled.
const stallChecks = 5

// progress is what the last check saw of a lagging member's socket.
type progress struct {
	taken   int64 // Output.TakenBytes
	unacked int   // what the kernel held of that
	idle    int   // checks since either changed
	ahead   lookahead
}

// stalled reports whether the socket has taken nothing for Limits.StallAfter.
func (m *Member) stalled() bool {
	if m.set.limits.StallAfter == 0 {
		return true
	}
	p := m.set.watched.get(m)
	return p.idle >= stallChecks && p.taken == m.out.taken
}

// watch starts checking the progress of a member that lags.
func (m *Member) watch() {
	s := m.set
	if m.watched || s.limits.StallAfter == 0 {
		return
	}
	m.watched = true
	s.watched.put(m, progress{taken: -1}) // the first check may come at once
	if !s.checkTimer.Scheduled() {
		s.scheduleChecks()
	}
}

func (m *Member) unwatch() {
	m.watched = false
	m.set.watched.remove(m)
}

func (s *Set) scheduleChecks() {
	s.lp.Schedule(&s.checkTimer, s.lp.Now().Add(s.limits.StallAfter/stallChecks))
}

// planChecks begins a round of checks, unless the last one is still running.
func (s *Set) planChecks() {
	s.watched.beginRound()
	if s.watched.len() > 0 {
		s.scheduleChecks()
	}
}

// runChecks processes the round. It returns false when the deadline came first.
func (s *Set) runChecks(deadline time.Time) bool {
	for m := s.watched.nextInRound(); m != nil; m = s.watched.nextInRound() {
		if m.watched {
			s.lp.Contain(m.check)
		}
		if !s.lp.Now().Before(deadline) {
			return s.watched.round == nil
		}
	}
	return true
}

// check records whether the peer has taken anything. The kernel reports room,
// and even accepts writes, only in large steps, which may take a slow reader
// longer than StallAfter. So it tries a write, and asks what is acknowledged.
func (m *Member) check() {
	s := m.set
	if m.behind() {
		m.Writable()
	}
	if !m.watched || (!m.behind() && !m.selfPaced) {
		m.unwatch()
		return
	}
	p := s.watched.get(m)
	p.idle++
	unacked := m.unackedBytes()
	if p.taken != m.out.taken || unacked < p.unacked || !m.behind() {
		p.taken, p.idle = m.out.taken, 0
	}
	p.unacked = unacked
	s.watched.put(m, p)
	// Skimming applies the limits. Later rounds follow as the log advances.
	if m.selfPaced && p.idle == stallChecks {
		s.toSkip = append(s.toSkip, m)
	}
}

// unackedBytes is loop.Transport.UnackedBytes, or 0 if the sink cannot tell.
func (m *Member) unackedBytes() int {
	if sink, ok := m.Sink().(interface{ UnackedBytes() int }); ok {
		return sink.UnackedBytes()
	}
	return 0
}
