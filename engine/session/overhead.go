package session

import (
	"maps"
	"unsafe"
)

// Estimated sizes, without the name.
const (
	// sessionBytes is a buffer with its first chunk and keys, and its slot in a shard.
	sessionBytes = int(unsafe.Sizeof(buffer{})) + 384
	// evictedBytes is a session in the record, or in the history.
	evictedBytes = 128
	// smallMapBytes is what a shard's map takes for its first name.
	smallMapBytes = 320
)

// OverheadBytes estimates what Bytes leaves out: the sessions themselves, and what is
// remembered of the evicted ones. Any goroutine.
func (b *Buffers) OverheadBytes() int64 {
	b.evict.Lock()
	defer b.evict.Unlock()
	return b.overheadLocked()
}

func (b *Buffers) overheadLocked() int64 {
	held := b.Sessions()
	evicted := b.young + b.old + b.dropped.len()
	smallMaps := min(held, Shards) + min(b.young, Shards) + min(b.old, Shards)
	return int64(held*sessionBytes + evicted*evictedBytes + (held+evicted)*b.longestName + smallMaps*smallMapBytes)
}

// TrimOverheadTo acts once as a lower Config.Sessions would, until OverheadBytes is at
// most bytes. It returns how many sessions it has evicted. Protected sessions stay, and
// so does the last one. Any goroutine.
func (b *Buffers) TrimOverheadTo(bytes int64) (evicted int) {
	for count := b.Sessions() + 1; count > 0 && b.OverheadBytes() > bytes; count = count * 3 / 4 {
		for excess := b.Sessions() - count; excess > 0 && b.evictUnprotected(); excess-- {
			evicted++
		}
		b.forgetEvicted(count)
	}
	if evicted == 0 {
		return 0
	}
	for i := range b.shards {
		sh := &b.shards[i]
		sh.mu.Lock()
		sh.sessions = compacted(sh.sessions)
		sh.mu.Unlock()
	}
	return evicted
}

// evictUnprotected evicts one session, and reports whether there was one to evict.
func (b *Buffers) evictUnprotected() bool {
	b.evict.Lock()
	defer b.evict.Unlock()
	if b.Sessions() <= 1 || b.spareLocked() == sparedSession {
		return false
	}
	b.dropOldestLocked(everySession)
	return true
}

// forgetEvicted leaves the record and the history what they would have for count sessions.
func (b *Buffers) forgetEvicted(count int) {
	b.evict.Lock()
	defer b.evict.Unlock()
	b.dropped.keepLatest(count)
	for b.young+b.old > historyFactor*count {
		b.dropOldGenerationLocked()
	}
}

// compacted returns a copy without the room of deleted keys, which maps.Clone would keep.
func compacted[V any](m map[string]V) map[string]V { return maps.Collect(maps.All(m)) }
