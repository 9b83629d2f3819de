package otlpintake

import (
	"slices"
	"sync"
)

// queues is a FIFO lock for each key, where a key is a trace or a session. Exports that share
// a key proceed one at a time. The zero value is ready to use. Any goroutine.
type queues struct {
	mu     sync.Mutex
	latest map[string]*turn // guarded by mu
}

// turn is an export's exclusive lock on a set of traces or sessions, its keys. It is held
// until the export is stored, so that the next export for one of them sees this one's spans,
// ids and sequence numbers.
type turn struct {
	// Immutable once await has queued it.
	export *Export
	keys   []string
	ended  chan struct{}

	// Guarded by the queues' mu.
	next  *turn // waits for this turn alone, and has no other keys
	taken bool  // into the group of an earlier turn
}

// await locks the traces or sessions named by keys for own.export, waiting until all earlier
// exports have released them. It joins the queues of all these locks in one step, so two
// exports cannot deadlock. It reports whether an earlier export has meanwhile taken this one
// over, to store both in one commit. If so, the caller must not touch the export again.
func (q *queues) await(own *turn, keys []string) (taken bool) {
	own.ended = make(chan struct{})
	var earlier []*turn
	q.mu.Lock()
	if q.latest == nil {
		q.latest = map[string]*turn{}
	}
	for _, key := range keys {
		before := q.latest[key]
		if before == own {
			continue
		}
		if before != nil {
			earlier = append(earlier, before)
		}
		q.latest[key] = own
		own.keys = append(own.keys, key)
	}
	allInUse := len(earlier) == len(own.keys)
	earlier = slices.Compact(earlier)
	if allInUse && len(earlier) == 1 && earlier[0].next == nil {
		earlier[0].next = own
	}
	q.mu.Unlock()
	for _, before := range earlier {
		<-before.ended
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return own.taken
}

// takeAlong returns the exports that can be stored in one commit with own's export. own is
// that export's lock on a set of traces or sessions, and must be held. The exports returned
// are queued directly behind it and need to lock nothing outside that set. It stops at the
// first for which fits returns false. The caller must release their locks with end, but only
// once it is known whether own's export was stored.
func (q *queues) takeAlong(own *turn, fits func(*Export) bool) (exports []*Export) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for t := own.next; t != nil && fits(t.export); t = t.next {
		t.taken = true
		exports = append(exports, t.export)
	}
	return exports
}

// end releases a turn's keys to the next exports. own may be nil.
func (q *queues) end(own *turn) {
	if own == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, key := range own.keys {
		if q.latest[key] == own {
			delete(q.latest, key)
		}
	}
	if len(q.latest) == 0 {
		q.latest = nil // a map never shrinks, so drop it
	}
	own.next = nil // or a kept export would keep all later ones
	close(own.ended)
}

func (q *queues) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.latest)
}
