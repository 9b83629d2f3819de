package store

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// maxReplayers bounds Replayers. Beyond it an arbitrary reader is forgotten.
const maxReplayers = 1 << 14

// replayerBytes is a reader in a map that is half empty.
const replayerBytes = 144

// replayMemory is how long a replay is remembered after the first resume that it
// affected. That resume may drop again, or be of another client that looks the
// same. It is finite so that a client whose connections never last for a whole
// replay makes progress in the end.
const replayMemory = 5 * time.Minute

// Replayers remembers the readers whose live stream began with a replay of
// several sessions, one after the other. An id from such a replay looks like any
// other, but says nothing of the sessions that were still to come (R276).
//
// EventSource does not depend on this: it repeats its from parameter, and
// Last-Event-ID replays in arrival order. It protects a client that omits the
// from parameter when it reconnects. Mistaking one reader for another only
// causes repeated events. Any goroutine.
type Replayers struct {
	mu sync.Mutex
	// Guarded by mu.
	replays map[Replayer]pastReplay
}

type pastReplay struct {
	before  stream.Pos // it had only entries before this
	expires time.Time  // zero until it affects a resume
}

// Replayer identifies a client across connections, as far as the relay can.
type Replayer struct {
	Addr              netip.Addr
	UserAgent, Filter uint64 // hashes of User-Agent and the canonical filter
}

// anyReader stands for the readers that TrimTo has forgotten.
var anyReader Replayer

// Add notes that a reader's replay has only the entries before a position.
func (r *Replayers) Add(who Replayer, before stream.Pos) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.replays == nil {
		r.replays = make(map[Replayer]pastReplay)
	}
	if _, known := r.replays[who]; !known && len(r.replays) >= maxReplayers {
		for other := range r.replays {
			delete(r.replays, other)
			break
		}
	}
	r.replays[who] = pastReplay{before: max(r.replays[who].before, before)}
}

// Covers reports whether the entry at p may have reached the reader in such a
// replay. p is 0 for an entry that is not held.
func (r *Replayers) Covers(who Replayer, p stream.Pos, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.coversLocked(who, p, now) || r.coversLocked(anyReader, p, now)
}

func (r *Replayers) coversLocked(who Replayer, p stream.Pos, now time.Time) bool {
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

// Bytes estimates the memory of the readers.
func (r *Replayers) Bytes() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(len(r.replays)) * replayerBytes
}

// TrimTo forgets the readers with the oldest replays until about that many bytes are left.
// Any reader may then be one of them, so none misses an event.
func (r *Replayers) TrimTo(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := r.replays
	latest := slices.SortedFunc(maps.Keys(all), func(a, b Replayer) int { return cmp.Compare(all[b].before, all[a].before) })
	r.replays = map[Replayer]pastReplay{}
	for i, who := range latest {
		if int64(i+1)*replayerBytes >= bytes {
			r.replays[anyReader] = pastReplay{before: max(all[who].before, all[anyReader].before)}
			return
		}
		r.replays[who] = all[who]
	}
}
