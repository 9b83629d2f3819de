package session

import "github.com/sluice-relay/sluice/engine/stream"

// Delete removes a session, which is then unknown rather than evicted. A running
// replay of it reports a gap and ends. Delete returns the log position that
// divides the deleted entries from later ones: pass it to the log's Withdraw. Any
// goroutine.
func (b *Buffers) Delete(session string) (before stream.Pos) {
	b.evict.Lock()
	defer b.evict.Unlock()
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s := sh.sessions[session]; s != nil {
		b.removeLocked(sh, s)
	}
	b.dropped.forget(session)
	b.forgetLocked(sh, session)
	return b.log.Next()
}

// Clear deletes all sessions and forgets the evicted ones. Any goroutine.
func (b *Buffers) Clear() {
	b.evict.Lock()
	defer b.evict.Unlock()
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		for _, s := range sh.sessions {
			b.removeLocked(sh, s)
		}
		sh.evicted = history{}
		sh.mu.Unlock()
	}
	b.dropped.clear()
	b.lastLoss.Store(0)
	b.lastHole.Store(0)
	b.young, b.old = 0, 0
	b.pressure = 0
}
