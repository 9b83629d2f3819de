package otlpintake

import (
	"slices"
	"sync"
)

// queues lets the exports that share a key, a trace or a session, go one at a time. The
// zero value is empty. Any goroutine.
type queues struct {
	mu     sync.Mutex
	latest map[string]*turn // guarded by mu
}

// turn is an export's sole right to its keys. It lasts until the export is stored, so the
// next one sees its spans, ids and positions.
type turn struct {
	// Immutable once await has queued it.
	export *Export
	keys   []string
	ended  chan struct{}

	// Guarded by the queues' mu.
	next  *turn // waits for this turn alone, and has no other keys
	taken bool  // into the group of an earlier turn
}

// await waits for the earlier exports with any of the keys. It joins all their queues at
// once, so no two exports wait for each other. It reports whether one of them has taken
// the export along, which the caller must then leave alone.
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

// takeAlong returns the exports that wait in line behind own and need none but its keys,
// for as long as fits agrees. own must be running. The caller sees to it that their turns
// end, and not before the outcome of own is known.
func (q *queues) takeAlong(own *turn, fits func(*Export) bool) (exports []*Export) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for t := own.next; t != nil && fits(t.export); t = t.next {
		t.taken = true
		exports = append(exports, t.export)
	}
	return exports
}

// end does nothing with nil.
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
		q.latest = nil // or each fleet keeps the room of its largest export
	}
	own.next = nil // or a kept export would keep all later ones
	close(own.ended)
}

func (q *queues) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.latest)
}
