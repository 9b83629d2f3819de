package session

import (
	"maps"
	"slices"
	"unsafe"
)

// Estimated sizes, without the name.
const (
	// sessionBytes is a buffer with its first chunk and keys, and its slot in a shard.
	sessionBytes = int(unsafe.Sizeof(buffer{})) + 384
	// evictedBytes is a session in the record, or in the history.
	evictedBytes = 128
	// smallMapBytes is what a shard's map takes for its first name.
	smallMapBytes = 384
)

// OverheadBytes estimates the memory that Bytes does not count: each session's
// bookkeeping, and the records of evicted sessions. Any goroutine.
func (b *Buffers) OverheadBytes() int64 {
	b.evict.Lock()
	defer b.evict.Unlock()
	return b.overheadLocked() + b.dropped.sizeOfEndings()
}

func (b *Buffers) overheadLocked() int64 {
	held := b.Sessions()
	evicted := b.young + b.old + b.dropped.len()
	smallMaps := min(held, Shards) + min(b.young, Shards) + min(b.old, Shards)
	return int64(held*sessionBytes + evicted*evictedBytes + (held+evicted)*b.longestName + smallMaps*smallMapBytes)
}

// TrimOverheadTo evicts sessions and forgets evicted ones until OverheadBytes is at
// most bytes, as if Config.Sessions had been lowered for a moment. It returns how many
// sessions it evicted. Those that are counted apart go first. Of the others, it never
// evicts protected sessions, the last remaining session, or sessions for which keep
// returns true. keep runs under locks and must not use the buffers. Any goroutine.
func (b *Buffers) TrimOverheadTo(bytes int64, keep func(session string) bool) (evicted int) {
	if b.OverheadBytes() > bytes {
		b.dropped.forgetEndings() // they only prevent needless gaps
	}
	var kept []string
	evict := func(sh *shard, s *buffer) {
		if !s.links[apartSession].listed && (b.protectsLocked(s) || keep(s.name)) {
			sh.lists[everySession].remove(s)
			sh.lists[sparedSession].insert(s)
			kept = append(kept, s.name)
			return
		}
		b.dropLocked(sh, s)
		evicted++
	}
	for count := b.Sessions() + 1; count > 0 && b.OverheadBytes() > bytes; count = count * 3 / 4 {
		// Concurrent writers may keep adding sessions, so bound the iterations.
		for turns := b.Sessions(); turns > 0 && b.Sessions() > count; turns-- {
			if !b.withOldestUnprotected(evict) {
				break
			}
		}
		b.forgetEvicted(count)
	}
	for _, name := range slices.Backward(kept) {
		b.Release(name)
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

// withOldestUnprotected visits the next session to evict, and reports whether there is one.
func (b *Buffers) withOldestUnprotected(visit func(*shard, *buffer)) bool {
	b.evict.Lock()
	defer b.evict.Unlock()
	if b.apart > 0 {
		return b.withOldestLocked(apartSession, visit)
	}
	return b.spareLocked() == everySession && b.withOldestLocked(everySession, visit)
}

// forgetEvicted shrinks both lists of evicted sessions, Buffers.dropped and the
// history, to the sizes that they would have if Config.Sessions were count.
func (b *Buffers) forgetEvicted(count int) {
	b.evict.Lock()
	defer b.evict.Unlock()
	b.forgetEvictedLocked(count)
}

func (b *Buffers) forgetEvictedLocked(count int) {
	b.dropped.keepLatest(count)
	for b.young+b.old > historyFactor*count {
		b.dropOldGenerationLocked()
	}
}

// compacted returns a copy without the room of deleted keys, which maps.Clone would keep.
func compacted[V any](m map[string]V) map[string]V { return maps.Collect(maps.All(m)) }
