package aepwsserver

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
)

const directoryShards = 64

// sessionKey names a session. The same id under another tenant or owner (see
// ownerOf) is another session.
type sessionKey struct{ owner, tenant, id string }

// holder is the connection that holds a session, and its credential.
type holder[C comparable] struct {
	conn       C
	credential credential
}

// directory maps sessions to the connections that hold them (B44). C identifies
// a connection while it is registered. Safe for concurrent use; must not be
// copied.
type directory[C comparable] struct {
	// Immutable after construction.
	seed  maphash.Seed
	limit int64

	// Atomic.
	count atomic.Int64 // of all shards: at most limit

	shards [directoryShards]directoryShard[C]
}

type directoryShard[C comparable] struct {
	mu sync.Mutex
	// Guarded by mu.
	sessions map[sessionKey]holder[C]
}

// newDirectory returns an empty directory for at most limit sessions.
func newDirectory[C comparable](limit int) *directory[C] {
	return &directory[C]{seed: maphash.MakeSeed(), limit: int64(limit)}
}

func (d *directory[C]) shard(key sessionKey) *directoryShard[C] {
	return &d.shards[maphash.Comparable(d.seed, key)%directoryShards]
}

// open assigns a session to conn, unless it is held with another credential or
// the directory is full. With verdictReplaced, the caller must notify the
// previous holder, old, on that holder's loop. If old is conn, it keeps the
// session.
func (d *directory[C]) open(key sessionKey, c credential, conn C) (old C, v verdict) {
	sh := d.shard(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if h, ok := sh.sessions[key]; ok {
		if h.credential != c {
			return old, verdictTaken
		}
		sh.sessions[key] = holder[C]{conn, c}
		return h.conn, verdictReplaced
	}
	if !d.reserve() {
		return old, verdictFull
	}
	if sh.sessions == nil {
		sh.sessions = make(map[sessionKey]holder[C])
	}
	sh.sessions[key] = holder[C]{conn, c}
	return old, verdictOpened
}

// reserve increments count unless the directory is full. It never overshoots,
// even briefly, which could refuse another caller wrongly.
func (d *directory[C]) reserve() bool {
	for {
		n := d.count.Load()
		if n >= d.limit {
			return false
		}
		if d.count.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// close releases a session and reports whether conn held it, which a replaced
// connection does not.
func (d *directory[C]) close(key sessionKey, conn C) bool {
	sh := d.shard(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if h, ok := sh.sessions[key]; !ok || h.conn != conn {
		return false
	}
	delete(sh.sessions, key)
	d.count.Add(-1)
	return true
}

func (d *directory[C]) size() int { return int(d.count.Load()) }
