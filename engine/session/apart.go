package session

// SetApart sets a function that says which sessions are counted apart. There may be Config.Sessions
// of those besides the others, and a new session evicts only one of its own kind (R5023). Put reports
// neither their evictions nor their returns. isApart is called once for each new buffer, under
// locks, and must not use the buffers. Any goroutine.
func (b *Buffers) SetApart(isApart func(session string) bool) {
	b.evict.Lock()
	defer b.evict.Unlock()
	b.isApart = isApart
}

// OrdinarySessions returns how many sessions there are besides those that are counted apart. Any goroutine.
func (b *Buffers) OrdinarySessions() int {
	b.evict.Lock()
	defer b.evict.Unlock()
	return b.Sessions() - b.apart
}

// makeRoomApartLocked is makeRoomLocked for a session that is counted apart, but does nothing while
// there is room. The caller holds evict.
func (b *Buffers) makeRoomApartLocked() {
	if b.apart >= b.cfg.Sessions {
		b.withOldestLocked(apartSession, b.dropLocked)
		b.ageHistoryLocked()
	}
}
