package fanout

import "time"

// skipShare starts a round of skimming each time the log advances by an eighth
// of its window, so a member is skimmed several times before it could be
// overtaken.
const skipShare = 8

// planSkipping begins a round of skimming when the log has moved far enough and the
// last round is over.
func (s *Set) planSkipping() {
	entries, bytes := s.log.Capacity()
	passed := s.passed.Load()
	if s.catching.round != nil ||
		(int(s.cursor-s.skippedAt) < entries/skipShare && passed-s.skippedBytes < bytes/skipShare) {
		return
	}
	s.skippedAt, s.skippedBytes = s.cursor, passed
	s.catching.beginRound()
}

// skim advances blocked members in CatchUp past entries that they do not
// select, so that unrelated traffic cannot overrun them (R423). It returns
// false if the deadline came first.
func (s *Set) skipUnmatched(deadline time.Time) bool {
	for len(s.toSkip) > 0 || s.catching.round != nil {
		if len(s.toSkip) == 0 {
			s.toSkip = append(s.toSkip, s.catching.nextInRound())
		}
		last := len(s.toSkip) - 1
		if m := s.toSkip[last]; m.state == stateCatchUp && !s.skipContained(m, deadline) {
			return false
		}
		s.toSkip[last] = nil
		s.toSkip = s.toSkip[:last]
		if !s.lp.Now().Before(deadline) {
			return len(s.toSkip) == 0 && s.catching.round == nil
		}
	}
	return true
}

func (s *Set) skipContained(m *Member, deadline time.Time) (done bool) {
	defer s.seeker.reset()
	defer func() {
		if r := recover(); r != nil {
			s.lp.CountPanic(r)
			s.disconnect(m, DisconnectPanic)
			done = true
		}
	}()
	if m.mirror == mirrorFollows && (m.behind() || m.tasks != nil) {
		m.needSnapshot() // or its entries would hold the cursor back
	}
	if m.cursorSub() != nil { // nothing is shed for it
		return m.skipUnmatched(deadline)
	}
	if m.selfPaced && m.behind() && m.stalled() {
		return m.queueStalled(deadline)
	}
	return m.skipUnmatched(deadline) && (!m.selfPaced || m.lookAhead(deadline))
}

// skim moves the cursor to the first entry that is owed, and reports whether it
// got there before the deadline.
func (m *Member) skipUnmatched(deadline time.Time) bool {
	edge := m.set.cursor
	k := m.set.seek(false, m.subs...)
	for m.cursor < edge {
		e, err := m.set.log.At(m.cursor)
		if err != nil {
			return true // overtaken: its next read cuts it
		}
		for _, s := range m.subs {
			if s.mustDeliver(e) {
				return true
			}
		}
		m.notePlace(e, false)
		m.cursor = k.after(m.cursor, edge, false)
		if k.late(deadline) {
			return false
		}
	}
	return true
}
