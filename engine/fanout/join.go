package fanout

import "slices"

// join makes m a live member. Its cursor must equal the matcher's.
func (s *Set) join(m *Member) {
	if s.matcher.addMember(m) {
		s.scheduler.countDelays(m.group, 1)
	}
}

// leaveGroup removes a live member from its group, and gives it a copy of the group's last
// position in each session. undo lists records of a batch that the member will not receive,
// which those positions must not include.
func (m *Member) leaveGroup(undo []Record) {
	l := &formerGroup{subs: m.subs}
	if m.group.track {
		l.before = m.base
		m.foldPositions(undo)
	}
	m.former = l
	m.set.leave(m)
}

// leave takes m out of its group, and drops the group if m was its last member.
func (s *Set) leave(m *Member) {
	g := m.group
	s.matcher.removeMember(m)
	if g.empty() && g.sealed == nil {
		s.dropGroup(g)
	}
}

// dropGroup removes an empty group that has no sealed batch.
func (s *Set) dropGroup(g *Group) {
	if p := g.open; p != nil {
		s.scheduler.closeOpen(p)
		if s.scheduler.retire(p, s.matcher.cursor) {
			s.notifyProgress()
		}
	}
	s.scheduler.countDelays(g, -1)
	s.matcher.removeGroup(g)
}

// detach ends the member but keeps its output and queue. undo lists records
// that its group counts as served but the member will not receive.
func (m *Member) detach(undo []Record) {
	if m.state == stateEnded {
		return
	}
	if m.state == stateLive {
		m.leaveGroup(undo)
	}
	m.state = stateEnded
	m.dropParked()
	m.set.catchUp.members.remove(m)
	m.set.slow.unwatch(m)
	m.set.snapshots.forgetMirror(m)
	// Pending replies are still sent: now, or by upToDate once the queue is empty.
	if m.records() == 0 {
		m.sendReplies(never)
	}
	m.tasks, m.replays = nil, false
	m.set.memory.meter(m)
	m.set.members--
	m.set.deactivateIfEmpty()
}

// deactivateIfEmpty stops following the log once the last member has ended.
func (s *Set) deactivateIfEmpty() {
	if s.members == 0 {
		s.matcher.deactivate()
	}
}

// disconnect ends m for the reason c, and tells its owner, which closes the connection.
func (s *Set) disconnect(m *Member, c DisconnectReason) { s.disconnectUndoing(m, c, nil) }

// disconnectUndoing is disconnect in the middle of a batch. undo lists the batch's records
// that m will not receive, so that Delivered does not report them.
func (s *Set) disconnectUndoing(m *Member, c DisconnectReason, undo []Record) {
	if m.state == stateEnded {
		return
	}
	s.stats.Cut++
	if m.replies != nil {
		m.replies.list = nil // they would imply that the dropped events were sent
	}
	m.detach(undo)
	s.lp.Contain(func() { m.owner.Disconnected(c) })
	m.replies, m.lag = nil, nil
}

// endOnPanic, when deferred, recovers from a panic and disconnects the members of g.
func (s *Set) endOnPanic(g *Group) {
	if r := recover(); r != nil {
		s.lp.CountPanic(r)
		s.endGroup(g, DisconnectPanic)
	}
}

// endGroup disconnects all members of g.
func (s *Set) endGroup(g *Group, c DisconnectReason) {
	for _, m := range slices.Clone(g.members) {
		if m != nil {
			s.disconnect(m, c)
		}
	}
}

// overrun disconnects all live members, because the log has discarded entries that the loop had
// yet to match. Whoever appends to the log must prevent this by waiting when Set.Reached shows
// that the loop is too far behind.
func (s *Set) overrun() {
	// Move the cursor first: ending the last member deactivates the set, which
	// must not appear to be behind afterwards.
	s.matcher.skipToEnd()
	for _, g := range s.matcher.allGroups() {
		s.endGroup(g, DisconnectOverrun)
	}
	s.catchUp.releaseWaiting()
}
