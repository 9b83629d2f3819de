package session

import (
	"container/list"
	"sync"

	"github.com/sluice-relay/sluice/engine/stream"
)

// record remembers the sessions that were dropped whole (R170): their names
// and highest positions, a bounded number of them, oldest forgotten first.
type record struct {
	limit int // immutable after construction

	mu sync.Mutex

	// Guarded by mu.
	byName      map[string]*list.Element
	order       list.List          // of droppedSession, oldest first
	endings     map[string]*ending // of those that have expired; may be nil
	endingBytes int64
}

type droppedSession struct {
	name    string
	highest stream.Sequence
}

func (r *record) init(limit int) {
	r.limit = limit
	r.byName = make(map[string]*list.Element)
}

// add records an evicted session. Its name cannot be present: creating the
// session removed it.
func (r *record) add(name string, highest stream.Sequence) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.order.Len() >= r.limit {
		r.removeLocked(r.order.Front())
	}
	r.byName[name] = r.order.PushBack(droppedSession{name, highest})
}

// forget ends the record of a name, if there is one.
func (r *record) forget(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.byName[name]; e != nil {
		r.removeLocked(e)
	}
}

func (r *record) len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.order.Len()
}

// keepLatest forgets all but count names.
func (r *record) keepLatest(count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.order.Len() > count {
		r.removeLocked(r.order.Front())
	}
	r.byName = compacted(r.byName)
	r.endings = compacted(r.endings)
}

func (r *record) clear() {
	r.forgetEndings()
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.byName)
	r.order.Init()
}

// lookup returns the record of a name, if there is one.
func (r *record) lookup(name string) (highest stream.Sequence, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.byName[name]
	if e == nil {
		return stream.Sequence{}, false
	}
	return e.Value.(droppedSession).highest, true
}

func (r *record) removeLocked(e *list.Element) {
	name := r.order.Remove(e).(droppedSession).name
	r.endingBytes -= r.endings[name].sizeBytes()
	delete(r.endings, name)
	delete(r.byName, name)
}

// setEnding completes the record that was just added.
func (r *record) setEnding(name string, n *ending) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.endings == nil {
		r.endings = map[string]*ending{}
	}
	r.endings[name] = n
	r.endingBytes += n.sizeBytes()
}

// endingOf returns nil if the session has none.
func (r *record) endingOf(name string) *ending {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.endings[name]
}

func (r *record) sizeOfEndings() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.endingBytes
}

func (r *record) forgetEndings() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endings = nil
	r.endingBytes = 0
}
