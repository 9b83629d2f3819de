package fanout

import "time"

// skipShare starts a round of skimming each time the log advances by an eighth
// of its window, so a member is skimmed several times before it could be
// overtaken.
const skipShare = 8

// planSkipping begins a round of skimming when the log has moved far enough and the
// last round is over.
func (cu *catchUp) planSkipping(matched logOffset) {
	entries, bytes := cu.log.Capacity()
	if cu.members.round != nil ||
		(int(matched.pos-cu.skippedAt.pos) < entries/skipShare && matched.bytes-cu.skippedAt.bytes < bytes/skipShare) {
		return
	}
	cu.skippedAt = matched
	cu.members.beginRound()
}

// skim advances blocked members in CatchUp past entries that they do not
// select, so that unrelated traffic cannot overrun them (R423). It returns
// false if the deadline came first.
func (cu *catchUp) skipUnmatched(deadline time.Time) bool {
	for len(cu.toSkip) > 0 || cu.members.round != nil {
		if len(cu.toSkip) == 0 {
			cu.toSkip = append(cu.toSkip, cu.members.nextInRound())
		}
		last := len(cu.toSkip) - 1
		if m := cu.toSkip[last]; m.state == stateCatchUp && !m.skipContained(deadline) {
			return false
		}
		cu.toSkip[last] = nil
		cu.toSkip = cu.toSkip[:last]
		if !cu.lp.Now().Before(deadline) {
			return len(cu.toSkip) == 0 && cu.members.round == nil
		}
	}
	return true
}

func (m *Member) skipContained(deadline time.Time) (done bool) {
	s := m.set
	defer s.catchUp.seeker.reset()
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
	if m.selfPaced && m.behind() && m.set.slow.stalled(m) {
		return m.queueStalled(deadline)
	}
	return m.skipUnmatched(deadline) && (!m.selfPaced || m.lookAhead(deadline))
}

// skim moves the cursor to the first entry that is owed, and reports whether it
// got there before the deadline.
func (m *Member) skipUnmatched(deadline time.Time) bool {
	edge := m.set.matcher.cursor
	k := m.set.catchUp.seeker.begin(false, m.subs...)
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
