package session

// Protect names the sessions that are evicted only when no other is left (R2258). Call
// [Buffers.Release] when one stops being protected other than by a write. protected runs
// under locks and must not use the buffers. Any goroutine.
func (b *Buffers) Protect(protected func(session string) bool) {
	b.evict.Lock()
	defer b.evict.Unlock()
	b.protected = protected
}

// Release gives a session that is no longer protected its place in the order of eviction
// again. Any goroutine.
func (b *Buffers) Release(session string) {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s := sh.sessions[session]; s != nil && s.links[sparedSession].listed {
		sh.lists[sparedSession].remove(s)
		sh.lists[everySession].insert(s)
	}
}

// spareLocked sets the protected sessions aside that would be evicted next, and returns
// the list whose oldest must go. A session stays aside until it is written or released,
// so evictions do not ask about it again. The caller holds evict.
func (b *Buffers) spareLocked() (list int) {
	spared := b.protected != nil
	spare := func(sh *shard, s *buffer) {
		spared = b.protected(s.name)
		if spared {
			sh.lists[everySession].remove(s)
			sh.lists[sparedSession].insert(s)
		}
	}
	// Writers may bring sessions back meanwhile, so the turns are bounded.
	for turns := b.Sessions(); spared && turns > 0; turns-- {
		if !b.withOldestLocked(everySession, spare) {
			break
		}
	}
	if spared {
		return sparedSession
	}
	return everySession
}

// protectsLocked needs evict.
func (b *Buffers) protectsLocked(s *buffer) bool { return b.protected != nil && b.protected(s.name) }
