package aep

import (
	"hash/maphash"
	"net/netip"
	"sync"

	"github.com/sluice-relay/sluice/engine/stream"
)

// maxReplayers bounds replayers. Beyond it an arbitrary reader is forgotten.
const maxReplayers = 1 << 14

// replayers remembers the readers whose live stream began with a replay of
// several sessions, one after the other. An id from such a replay looks like any
// other, but says nothing of the sessions that were still to come (R276).
//
// EventSource does not depend on this: it repeats its from parameter, and what
// Last-Event-ID replays is in arrival order. It protects a client that drops
// from when it reconnects. Mistaking one reader for another costs it repeated
// events. Any goroutine.
type replayers struct {
	mu sync.Mutex
	// Guarded by mu.
	before map[reader]stream.Pos // the replay had only entries before this
}

// reader identifies a client across connections, as far as the relay can.
type reader struct {
	addr          netip.Addr
	agent, filter uint64 // hashes of User-Agent and the canonical filter
}

func (r *replayers) add(who reader, before stream.Pos) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.before == nil {
		r.before = make(map[reader]stream.Pos)
	}
	if _, known := r.before[who]; !known && len(r.before) >= maxReplayers {
		for other := range r.before {
			delete(r.before, other)
			break
		}
	}
	r.before[who] = max(r.before[who], before)
}

// take reports whether the entry at p may have reached the reader in such a
// replay. If so it forgets the replay: the stream that follows is in arrival
// order, and must be able to make progress over further reconnects.
func (r *replayers) take(who reader, p stream.Pos) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p >= r.before[who] {
		return false
	}
	delete(r.before, who)
	return true
}

func (req *streamRequest) reader(addr netip.Addr) reader {
	return reader{addr, req.agent, maphash.String(keySeeds[0], req.filter.Canonical())}
}
