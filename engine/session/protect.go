package session

// Protect sets a function that says which sessions are protected. These are evicted
// only when no other session is left (R2258). If a session stops being protected
// without being written to, call [Buffers.Release]. protected runs under locks and must
// not use the buffers. Any goroutine.
func (b *Buffers) Protect(protected func(session string) bool) {
	b.evict.Lock()
	defer b.evict.Unlock()
	b.protected = protected
}

// Release makes a session that is no longer protected eligible for eviction again, in
// the order of its last write. Any goroutine.
func (b *Buffers) Release(session string) {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s := sh.sessions[session]; s != nil && s.links[sparedSession].listed {
		sh.lists[sparedSession].remove(s)
		sh.lists[everySession].insert(s)
	}
}

// spareLocked moves protected sessions from the front of the eviction order to the
// sparedSession list. It returns the list from which to evict: everySession or, if all
// sessions are protected, sparedSession. A session stays in that list until it is
// written or released, so that later evictions need not check it again. The caller
// holds evict.
func (b *Buffers) spareLocked() (list int) {
	spared := b.protected != nil
	spare := func(sh *shard, s *buffer) {
		spared = b.protected(s.name)
		if spared {
			sh.lists[everySession].remove(s)
			sh.lists[sparedSession].insert(s)
		}
	}
	// Concurrent writes move sessions back to everySession, so bound the iterations.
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
