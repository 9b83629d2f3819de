package session

import "github.com/sluice-relay/sluice/engine/stream"

// Idle returns the sessions that were last written before a time; see [Buffers.Put].
// It expects times to rise with log positions, and so visits only the sessions that it
// returns and the next one of each list. Any goroutine.
func (b *Buffers) Idle(beforeMillis int64) (names []string) {
	if b.Sessions() == 0 {
		return nil
	}
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		for _, list := range [...]int{everySession, sparedSession, apartSession} {
			for s := sh.lists[list].first; s != nil && s.millis < beforeMillis; s = s.links[list].next {
				names = append(names, s.name)
			}
		}
		sh.mu.Unlock()
	}
	return names
}

// Expire evicts a session if agrees returns true and the session was last written before
// a time. Replays then report gaps as after any eviction, but a return of the session is
// not taken as a sign of too little room.
//
// agrees is called once, even if the session is not held. No entry is put into the
// session between that call and the eviction, so the caller can drop its own state of the
// session in the same step. agrees runs under locks and must not use the buffers. Any
// goroutine.
func (b *Buffers) Expire(session string, beforeMillis int64, agrees func() bool) {
	b.evict.Lock()
	defer b.evict.Unlock()
	b.expireLocked(session, beforeMillis, agrees)
	b.ageHistoryLocked()
}

func (b *Buffers) expireLocked(session string, beforeMillis int64, agrees func() bool) {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.sessions[session]
	if !agrees() || s == nil || s.millis >= beforeMillis {
		return
	}
	b.removeLocked(sh, s)
	b.dropped.add(s.name, s.highest())
	b.dropped.setEnding(s.name, s.ending())
	b.rememberLocked(sh, s, true)
	b.evictedAt = max(b.evictedAt, beforeMillis)
	if len(sh.sessions) == 0 {
		sh.sessions = map[string]*buffer{} // a map never shrinks
	}
}

// ExpiredAt returns the highest sequence of a session that is remembered as expired, or
// the zero Sequence. Any goroutine.
func (b *Buffers) ExpiredAt(session string) stream.Sequence {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if past, _ := sh.evicted.lookup(session); past.expired {
		return past.highest
	}
	return stream.Sequence{}
}

// LocateExpired is Locate for the last entry of a session that is remembered as expired.
// It returns 0 if that entry is not the one at seq, or was also the session's first, which
// may have been a resent one. Any goroutine.
func (b *Buffers) LocateExpired(session string, seq stream.Sequence) stream.Pos {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if past, _ := sh.evicted.lookup(session); past.locatable && past.highest == seq {
		return past.written
	}
	return 0
}

// endsAtHighest reports whether the latest write was not the first, and is the only entry at
// the highest sequence.
func (s *buffer) endsAtHighest() bool {
	for _, earliest := range s.order.equal(s.highest()) {
		return earliest.pos == s.written && s.written != s.created
	}
	return false
}

// ForgetEvicted frees the lists of evicted sessions if no session is held, and all
// evictions are older than a time. An eviction for room dates from the session's last
// write, and one by Expire from the time that was passed to it. Any goroutine.
func (b *Buffers) ForgetEvicted(beforeMillis int64) {
	b.evict.Lock()
	defer b.evict.Unlock()
	if b.Sessions() == 0 && b.evictedAt < beforeMillis && b.young+b.old+b.dropped.len() > 0 {
		b.forgetEvictedLocked(0)
	}
}
