package session

import (
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Knows reports whether a session is held or remembered as evicted. Any
// goroutine.
func (b *Buffers) Knows(session string) bool {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	_, evicted := sh.evicted.lookup(session)
	return evicted || sh.sessions[session] != nil
}

// Holds reports whether a session holds an entry with this key. Any goroutine.
func (b *Buffers) Holds(session string, key Key) bool {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.sessions[session]
	return s != nil && s.keys.has(key)
}

// Entry returns the held entry at seq, the earliest if there are several, and nil
// if there is none. Any goroutine.
func (b *Buffers) Entry(session string, seq stream.Sequence) *stream.Entry {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s := sh.sessions[session]; s != nil {
		for at := range s.order.equal(seq) {
			return s.entry(at, nil)
		}
	}
	return nil
}

// Contains reports whether match accepts one of a session's buffered events, and how many
// it tried. It tries at most limit events, from the highest sequence down. match runs
// under a lock and must not use the buffers. It may keep nothing of a packed event. Any
// goroutine.
func (b *Buffers) Contains(session string, limit int, match func(stream.Event) bool) (found bool, tried int) {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.sessions[session]
	if s == nil {
		return false, 0
	}
	var l Lender
	for i, c := range slices.Backward(s.order.chunks) {
		for j := c.len() - 1; j >= 0; j-- {
			if found || tried >= limit {
				return found, tried
			}
			l.reuse()
			found = match(s.entry(place{i, j}, &l).Event)
			tried++
		}
	}
	return found, tried
}
