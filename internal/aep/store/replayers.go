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

// replayerBytes estimates the memory of one reader, in a map that is half empty.
const replayerBytes = 144

// replayMemory is how long the relay remembers that a client was replaying several sessions one
// after another, and so needs earlier events again if it resumes from the middle of that
// replay. The time counts from the first such reconnect. The record is not dropped at once,
// because that connection may break too, or may belong to another client that looks the same.
// It does expire, so that a client whose connections never last for a whole replay makes
// progress in the end.
const replayMemory = 5 * time.Minute

// Replayers remembers the SSE clients whose stream began by replaying several sessions, one
// session after another. If such a client reconnects with a Last-Event-ID from that replay,
// the id looks like any other. But it does not mean that the client has all earlier events,
// because some sessions had not been replayed yet (R276).
//
// A browser's EventSource does not need this, because it repeats its from parameter, and a
// replay for Last-Event-ID is in the order of arrival. This protects a client that omits the
// from parameter when it reconnects. Mistaking one client for another only causes repeated
// events. Any goroutine.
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

// Covers reports whether the client may have got the entry at log position p from a
// session-by-session replay, and so may lack earlier entries. p is 0 if the relay no longer has
// the entry, and the result is then false.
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

// TrimTo forgets the clients with the oldest replays until about that many bytes are left. It
// merges them into one record that applies to every client, so forgetting can cause repeated
// events but no missed ones.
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
