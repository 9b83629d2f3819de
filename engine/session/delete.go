package session

import "github.com/sluice-relay/sluice/engine/stream"

// Delete removes a session without remembering it as evicted. A running replay of the
// session reports a gap and ends. Delete returns a log position: the deleted entries
// are before it, and any later ones are not. Pass it to stream.Log.Withdraw to hide the
// deleted entries in the log too. Any goroutine.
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
