package session

import (
	"hash/maphash"
	"sync/atomic"
)

// holders is a small lock-free cache for HasEntries. It has the name hashes of some of
// a shard's non-empty sessions. Looking in the shard itself takes its lock, and misses
// the processor's cache several times. Zero marks a free slot. Any goroutine may read
// it; changes need the shard's lock.
type holders [16]atomic.Uint64

// find returns the slot with a hash, or nil.
func (h *holders) find(hash uint64) *atomic.Uint64 {
	for i := range h {
		if h[i].Load() == hash {
			return &h[i]
		}
	}
	return nil
}

// add takes a free slot if there is one, and otherwise another session's.
func (h *holders) add(hash uint64) {
	if h.find(hash) != nil {
		return
	}
	slot := h.find(0)
	if slot == nil {
		slot = &h[hash/Shards%uint64(len(h))]
	}
	slot.Store(hash)
}

// hashOf is never zero. Its seed is random, so two names have the same only by chance.
func (b *Buffers) hashOf(session string) uint64 { return maphash.String(b.seed, session) | 1<<63 }

// HasEntries reports whether First would find an entry, and is much faster for a session
// that is asked for often. Any goroutine.
func (b *Buffers) HasEntries(session string) bool {
	hash := b.hashOf(session)
	sh, known := &b.shards[hash%Shards], &b.holders[hash%Shards]
	if known.find(hash) != nil {
		return true
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s := sh.sessions[session]; s == nil || s.order.count == 0 {
		return false
	}
	known.add(hash)
	return true
}

// noteEmptyLocked must be called when a session has lost its last entry. The caller holds
// the lock of its shard.
func (b *Buffers) noteEmptyLocked(s *buffer) {
	hash := b.hashOf(s.name)
	if slot := b.holders[hash%Shards].find(hash); slot != nil {
		slot.Store(0)
	}
}
