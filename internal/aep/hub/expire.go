package hub

// Only a relay with a history expires sessions. All times are in Unix milliseconds.

// ExpireSession erases a session's summary and evicts its buffer, unless the session has been
// written since before, or its agent has returned (R4498).
//
// Both go in one step. Otherwise an event could arrive in between, and begin a new summary
// beside the old buffer, whose questions the lists would show as waiting again. An event
// reaches the summary first (HUB-1), so it either prevents the expiry or waits for it.
func (f *Fleet) ExpireSession(name string, before, now int64) {
	f.Buffers.Expire(name, before, func() bool { return f.Summaries.Expire(name, before, now) })
}

// ExpireOrphan evicts a buffer that was last written before a time, unless its session has a
// summary or a claim (R4499). The caller has checked that the catalog has no such summary.
func (f *Fleet) ExpireOrphan(name string, before int64) {
	f.Buffers.Expire(name, before, func() bool { return f.Summaries.IsUnknown(name) })
}

// ForgetEvicted frees the lists of evicted sessions in the fleets that have had no buffer for
// long; see session.Buffers.ForgetEvicted. Each list is bounded, but the number of fleets that
// come and go is not. That of the named fleets is, so they keep their lists (R4501).
func (h *Hub) ForgetEvicted(before int64) {
	named := h.Auth.NamedFleets()
	for _, f := range h.All() {
		if !named[f.Name] {
			f.Buffers.ForgetEvicted(before)
		}
	}
}

// ClaimAsker asks the other nodes of a cluster which of some sessions, given by fleet, are claimed.
// It blocks. With an error, isClaimed covers only the nodes that have answered.
type ClaimAsker func(sessions map[string][]string) (isClaimed func(f *Fleet, session string) bool, err error)
