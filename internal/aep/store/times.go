package store

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// maxTimes bounds the table of times: 18 hours in which every second has events.
const maxTimes = 1 << 16

// times translates between wall-clock times and positions of the in-memory log, to the second,
// on a relay without a history. When the table is full, its older half is merged to half the
// resolution. Any goroutine.
type times struct {
	now atomic.Int64 // Unix milliseconds at the last markTime, or 0

	mu sync.Mutex
	// Guarded by mu.
	marks []timeMark
	next  stream.Pos // the log's, at the last mark; 0 before it
}

// timeMark says that the events from position first up to the next mark had been stored by the
// time millis.
type timeMark struct {
	millis int64
	first  stream.Pos
}

// markTime records the log's current position with the current time, so that a reader can
// start from a time even without a history.
func (s *Store) markTime() {
	t := &s.times
	t.now.Store(time.Now().UnixMilli())
	t.mu.Lock()
	defer t.mu.Unlock()
	next := s.hub.Events.Next()
	if next == max(t.next, 1) {
		return
	}
	if len(t.marks) == maxTimes {
		for i := range maxTimes / 4 {
			t.marks[i] = timeMark{t.marks[2*i+1].millis, t.marks[2*i].first}
		}
		t.marks = slices.Delete(t.marks, maxTimes/4, maxTimes/2)
	}
	t.marks, t.next = append(t.marks, timeMark{time.Now().UnixMilli(), max(t.next, 1)}), next
}

// at returns a position from which the log has all that was stored since a time.
func (t *times) at(millis int64) stream.Pos {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := sort.Search(len(t.marks), func(i int) bool { return t.marks[i].millis >= millis }); i < len(t.marks) {
		return t.marks[i].first
	}
	return max(t.next, 1)
}

// of returns when the log entry at p was stored, in Unix milliseconds. It uses the samples of
// time and log position that markTime records. For an entry that is newer than the last sample,
// it returns the time of the last call of markTime.
func (t *times) of(p stream.Pos) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p >= t.next {
		return t.now.Load()
	}
	after := sort.Search(len(t.marks), func(i int) bool { return t.marks[i].first > p })
	return t.marks[max(after-1, 0)].millis
}
