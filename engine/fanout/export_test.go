package fanout

// MaxPositions is how many positions Delivered tells at most.
const MaxPositions = maxPositions

// Replaying tells whether m has to replay something.
func (m *Member) Replaying() bool { return m.tasks != nil }

// Behind tells whether m has something left to send.
func (m *Member) Behind() bool { return m.behind() || m.selfPaced }

// Endings returns how many subscriptions of m have ended and still have
// events to deliver.
func (m *Member) Endings() int { return len(m.subs) - m.Subs() }

// UnsentBatches returns the identities of the batches that m's output holds.
func (m *Member) UnsentBatches() (all []*Batch) {
	if q := m.out.unsent; q != nil {
		for _, s := range q.segs {
			all = append(all, s.b)
		}
	}
	return all
}

// CopiedBytes returns the size of the frames that were copied into the batches of m's output.
func (m *Member) CopiedBytes() (n int) {
	for _, b := range m.UnsentBatches() {
		if b.buf != nil || len(b.ends) > 0 { // or else the bytes are those of an entry
			n += len(b.bytes)
		}
	}
	return n
}

// BufferBytes returns the memory of the bytes that m's output holds.
func (m *Member) BufferBytes() (n int) {
	for _, b := range m.UnsentBatches() {
		n += max(cap(b.bytes), cap(b.buf))
	}
	return n
}

// RecentStandInBytes returns the size of the frames that the set keeps for further queues.
func (s *Set) RecentStandInBytes() (n int) {
	for _, e := range s.slow.standIns.recent {
		n += len(e.Base())
	}
	return n
}

// OldFrameBytes returns the size of the frames that the set keeps of entries that have left the log.
func (s *Set) OldFrameBytes() (n int) {
	for _, frames := range []map[frameKey][]byte{s.slow.oldFrames.newer, s.slow.oldFrames.older} {
		for _, frame := range frames {
			n += len(frame)
		}
	}
	return n
}

// CountsWindows reports whether any of the budget for windows is in use.
func (s *Set) CountsWindows() bool {
	w := &s.catchUp.windows
	return len(w.accounts) > 0 || w.freeBytes != s.limits.WaitingWindowsBytes
}

// Positions returns how many positions the group of m holds.
func (m *Member) Positions() int { return len(m.group.last) }

// OwnPositions returns how many positions m keeps for itself.
func (m *Member) OwnPositions() int { return len(m.base) }

// Spare returns how many batches wait for their next use.
func (s *Set) Spare() int { return len(s.memory.batches.spare) }

// ExemptBytes returns how much of the unsent batches counts as no backlog.
func (s *Set) ExemptBytes() int { return s.scheduler.exemptions.unsent }

// BacklogSample is how many lagging members Backlog looks at.
const BacklogSample = backlogSample

// RouteBlocks returns how many blocks of routes the waker holds.
func (w *Waker) RouteBlocks() (count int) {
	for _, r := range w.routers {
		for i := range r.blocks {
			if r.blocks[i].Load() != nil {
				count++
			}
		}
	}
	return count
}

// Active tells whether the loop reads new entries of the log, and so must be woken after an append.
func (s *Set) Active() bool { return s.matcher.active.Load() }

// CopiedRecords returns how many of the records in m's queue it shares with no group.
func (m *Member) CopiedRecords() (n int) {
	m.lag.queue.each(func(r *Record) { n += int(boolByte(r.own != nil)) })
	return n
}

// Stretches returns how many stretches the set keeps for its self-paced members.
func (s *Set) Stretches() int { return len(s.catchUp.stretches) }

// IndexedKeys returns how many keys the set's index has.
func (s *Set) IndexedKeys() int { return len(s.matcher.index.byKey) }
