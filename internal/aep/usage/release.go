package usage

// Release forgets a fleet whose totals have all expired, and reports whether nothing is kept for
// it any more. It refuses until the checkpoint and the bucket have lost those totals too. After a
// success, nothing may add to the fleet's earlier FleetTotals.
func (s *NodeTotals) Release(fleet string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isSpentLocked(fleet) {
		return false
	}
	delete(s.byFleet, fleet)
	return true
}

// IsSpent reports whether Release would succeed.
func (s *NodeTotals) IsSpent(fleet string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isSpentLocked(fleet)
}

func (s *NodeTotals) isSpentLocked(fleet string) bool {
	b := s.byFleet[fleet]
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.days)+len(b.stored)+len(b.inBucket) > 0 {
		return false
	}
	if s.AreKept() && b.since > s.first.millis() { // reports must still say that events were lost
		return false
	}
	for date := range b.damaged {
		if date >= s.first {
			return false
		}
	}
	for _, page := range b.receipts.pages {
		written := page.saved
		if s.hasBucket {
			written = page.shared
		}
		if len(page.bySession) > 0 || written != page.changes {
			return false
		}
	}
	return true
}
