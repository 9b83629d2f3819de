package aepserver

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// maxReplayers bounds replayers. Beyond it an arbitrary reader is forgotten.
const maxReplayers = 1 << 14

// replayMemory is how long a replay is remembered after the first resume that it
// affected. That resume may drop again, or be of another client that looks the
// same. It is finite so that a client whose connections never last for a whole
// replay makes progress in the end.
const replayMemory = 5 * time.Minute

// replayers remembers the readers whose live stream began with a replay of
// several sessions, one after the other. An id from such a replay looks like any
// other, but says nothing of the sessions that were still to come (R276).
//
// EventSource does not depend on this: it repeats its from parameter, and
// Last-Event-ID replays in arrival order. It protects a client that omits the
// from parameter when it reconnects. Mistaking one reader for another only
// causes repeated events. Any goroutine.
type replayers struct {
	mu sync.Mutex
	// Guarded by mu.
	replays map[reader]pastReplay
}

type pastReplay struct {
	before  stream.Pos // it had only entries before this
	expires time.Time  // zero until it affects a resume
}

var readerSeed = maphash.MakeSeed()

// reader identifies a client across connections, as far as the relay can.
type reader struct {
	addr              netip.Addr
	userAgent, filter uint64 // hashes of User-Agent and the canonical filter
}

// replayersOf returns a fleet's own, so that no fleet makes another's be forgotten.
func (s *Surface) replayersOf(f *hub.Fleet) *replayers {
	r, ok := s.replayers.Load(f)
	if !ok {
		r, _ = s.replayers.LoadOrStore(f, new(replayers))
	}
	return r.(*replayers)
}

func (r *replayers) add(who reader, before stream.Pos) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.replays == nil {
		r.replays = make(map[reader]pastReplay)
	}
	if _, known := r.replays[who]; !known && len(r.replays) >= maxReplayers {
		for other := range r.replays {
			delete(r.replays, other)
			break
		}
	}
	r.replays[who] = pastReplay{before: max(r.replays[who].before, before)}
}

// covers reports whether the entry at p may have reached the reader in such a
// replay. p is 0 for an entry that is not held.
func (r *replayers) covers(who reader, p stream.Pos, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch past := r.replays[who]; {
	case p == 0 || p >= past.before:
		return false
	case past.expires.IsZero():
		r.replays[who] = pastReplay{past.before, now.Add(replayMemory)}
	case !now.Before(past.expires):
		delete(r.replays, who)
		return false
	}
	return true
}

// mayBeResent reports whether the reader may have its last event, held at p, from
// another relay, and so may lack the other sessions' events before p. The sign is
// a claimed session that begins here with that event, in mid-sequence: after a
// restart, agents resend their last event to claim their session (R145).
// Emitters count from 0 or 1. With a history, the claim may have been made on
// another node or before this start.
func (s *Surface) mayBeResent(f *hub.Fleet, r *fanout.Resume, p stream.Pos) bool {
	if summary.OriginOf(r.Last.Session).SkipsSeq() { // the relay is its emitter
		return false
	}
	_, claimants := f.Claims.Target(r.Last.Session)
	claimed := claimants > 0 || s.store.Durable()
	return claimed && p > 1 && len(r.Sessions) != 1 && r.Last.After.Seq > 1 && p == f.Buffers.Began(r.Last.Session)
}

func (req *streamRequest) reader(addr netip.Addr) reader {
	return reader{addr, req.userAgent, maphash.String(readerSeed, req.filter.Canonical())}
}
