package fanout

import "time"

// skimShare starts a round of skimming each time the log advances by an eighth
// of its window, so a member is skimmed several times before it could be
// overtaken.
const skimShare = 8

// skimPlan begins a round of skimming when the log has moved far enough and the
// last round is over.
func (s *Set) skimPlan() {
	entries, bytes := s.log.Capacity()
	passed := s.passed.Load()
	if s.catching.round != nil ||
		(int(s.cursor-s.skimmedAt) < entries/skimShare && passed-s.skimmedBytes < bytes/skimShare) {
		return
	}
	s.skimmedAt, s.skimmedBytes = s.cursor, passed
	s.catching.beginRound()
}

// skim advances blocked members in CatchUp past entries that they do not
// select, so that unrelated traffic cannot overrun them (R423). It returns
// false if the deadline came first.
func (s *Set) skim(deadline time.Time) bool {
	for len(s.skims) > 0 || s.catching.round != nil {
		if len(s.skims) == 0 {
			s.skims = append(s.skims, s.catching.nextInRound())
		}
		last := len(s.skims) - 1
		if m := s.skims[last]; m.state == stateCatchUp && !s.skimContained(m, deadline) {
			return false
		}
		s.skims[last] = nil
		s.skims = s.skims[:last]
		if !s.lp.Now().Before(deadline) {
			return len(s.skims) == 0 && s.catching.round == nil
		}
	}
	return true
}

func (s *Set) skimContained(m *Member, deadline time.Time) (done bool) {
	defer s.seeker.reset()
	defer func() {
		if r := recover(); r != nil {
			s.lp.CountPanic(r)
			s.cut(m, CutPanic)
			done = true
		}
	}()
	if m.mirror == mirrorFollows && (m.behind() || m.tasks != nil) {
		m.lapse() // or its entries would hold the cursor back
	}
	if m.cursorSub() != nil { // nothing is shed for it
		return m.skim(deadline)
	}
	if m.paced && m.behind() && m.stalled() {
		return m.queueStalled(deadline)
	}
	return m.skim(deadline) && (!m.paced || m.lookAhead(deadline))
}

// skim moves the cursor to the first entry that is owed, and reports whether it
// got there before the deadline.
func (m *Member) skim(deadline time.Time) bool {
	edge := m.set.cursor
	k := m.set.seek(false, m.subs...)
	for m.cursor < edge {
		e, err := m.set.log.At(m.cursor)
		if err != nil {
			return true // overtaken: its next read cuts it
		}
		for _, s := range m.subs {
			if s.owes(e) {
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
