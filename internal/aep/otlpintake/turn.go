package otlpintake

import "sync"

// queues lets the exports that share a key, a trace or a session, go one at a time. The
// zero value is empty. Any goroutine.
type queues struct {
	mu     sync.Mutex
	latest map[string]*turn // guarded by mu
}

// turn is an export's sole right to its keys. It lasts until the export is stored, so the
// next one sees its spans, ids and positions.
type turn struct {
	keys  []string
	ended chan struct{}
}

// await waits for the earlier exports with any of the keys. It joins all their queues at
// once, so no two exports wait for each other.
func (q *queues) await(keys []string) *turn {
	own := &turn{ended: make(chan struct{})}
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
	q.mu.Unlock()
	for _, before := range earlier {
		<-before.ended
	}
	return own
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
	close(own.ended)
}

func (q *queues) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.latest)
}
