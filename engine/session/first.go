package session

import "github.com/sluice-relay/sluice/engine/stream"

// First returns the lowest entry that a session holds, or nil. Any goroutine.
func (b *Buffers) First(session string) *stream.Entry {
	sh := b.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if s := sh.sessions[session]; s != nil && s.order.count > 0 {
		return s.entry(place{}, nil)
	}
	return nil
}
