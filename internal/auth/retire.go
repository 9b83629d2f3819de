package auth

// This file tells which fleets are in use on any surface, so that the others can be retired
// (R4506).

// NoteRequest says that a fleet has made a request. It never blocks.
func (a *Auth) NoteRequest(fleet string) { a.fleets.find(fleet).noteUse() }

func (c *fleetCounters) noteUse() {
	if !c.isUsed.Load() { // most calls must not write to the cache line
		c.isUsed.Store(true)
	}
}

// SurveyFleets returns the fleets that have counters or connections. For each, it reports
// whether it has had a connection or made a request since the last call. Loops must not call it.
func (a *Auth) SurveyFleets() (isUsed map[string]bool) {
	isUsed = map[string]bool{}
	for name, c := range a.fleets.all {
		isUsed[name] = c.isUsed.Swap(false)
	}
	a.usage.mu.Lock()
	defer a.usage.mu.Unlock()
	for name := range a.usage.byFleet {
		isUsed[name] = true
	}
	return isUsed
}

// RetireFleet drops the counters of a fleet and of its grants, and reports whether it did. It
// refuses if the fleet has been used since the last survey, or if agree returns false. agree
// learns whether the fleet has counters. No connection can begin while it runs, so it must not
// block. Loops must not call RetireFleet.
func (a *Auth) RetireFleet(fleet string, agree func(isCounted bool) bool) bool {
	a.usage.mu.Lock()
	c := a.fleets.find(fleet)
	isCounted := c != &a.fleets.other
	isUsed := a.usage.heldLocked(fleet) > 0 || (isCounted && c.isUsed.Load())
	isRetired := !isUsed && agree(isCounted)
	if isRetired {
		a.fleets.remove(fleet)
	}
	a.usage.mu.Unlock()
	if isRetired {
		a.forgetGrantsOf(fleet)
	}
	return isRetired
}
