package store

import (
	"time"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// Ingest appends a new entry of fleet f to the log and, if it is an ordinary event,
// atomically to its session's buffer (R141 to R144). It returns false if the
// log has no room. The caller must ring afterwards. Any goroutine.
func (s *Store) Ingest(f *hub.Fleet, e *stream.Entry) bool {
	return s.ingestKeyed(f, e, entry.DedupeKey(entry.EventOf(e)), f.CurrentStamp())
}

// ingestKeyed is Ingest for a caller that has the event's entry.DedupeKey. For stamp, see
// [hub.Hub.Insert].
func (s *Store) ingestKeyed(f *hub.Fleet, e *stream.Entry, key session.Key, stamp history.Stamp) bool {
	if !s.reserve(int64(e.SizeBytes)) {
		return false
	}
	defer s.reserved.Add(-int64(e.SizeBytes))
	s.hub.Insert(f, e, key, s.storedAt(e), stamp)
	return true
}

// reserve reports whether size more bytes fit in the log without overtaking a
// loop that follows it: ingest waits for loops, never the reverse. Half the
// window is kept for members that are catching up. Concurrent ingests count
// too. An event of any size fits once all loops have read everything.
func (s *Store) reserve(size int64) bool {
	ahead := s.reserved.Add(size)
	entries, bytes := s.hub.Events.Capacity()
	next, total := s.hub.Events.Next(), s.hub.Events.TotalBytes()
	fits := func(at stream.Pos, passed int64) bool {
		return int64(next-at) < int64(entries/2) && total-passed+ahead <= max(bytes/2, size)
	}
	// Loops only move forward, so an old reading is safe and usually enough.
	if fits(stream.Pos(s.slowestAt.Load()), s.slowestPassed.Load()) {
		return true
	}
	room := true
	slowestAt := next
	slowestPassed := total
	for _, w := range s.workers {
		at, passed, ok := w.Set().Reached()
		if !ok {
			continue
		}
		slowestAt, slowestPassed = min(slowestAt, at), min(slowestPassed, passed)
		if !fits(at, passed) {
			room = false
			w.Loop().Ring() // it may be asleep, with no match in what it has not read
		}
	}
	s.slowestAt.Store(uint64(slowestAt))
	s.slowestPassed.Store(slowestPassed)
	if !room {
		s.reserved.Add(-size)
	}
	return room
}

// HasRoom reports whether the log would take a small event now. Any goroutine.
func (s *Store) HasRoom() bool {
	if !s.reserve(entry.OverheadBytes) {
		return false
	}
	s.reserved.Add(-entry.OverheadBytes)
	return true
}

// Wake wakes the loops that may have a match for the new events. Any goroutine,
// after ingest.
func (s *Store) Wake() { s.waker.Ring() }

// roomRetry is how often a loop polls for room in the log.
const roomRetry = 50 * time.Millisecond

// WhenRoom calls f on w's loop once the log has room. Loop only.
func (s *Store) WhenRoom(w *Worker, f func()) {
	if len(w.room) == 0 {
		w.waits.Store(true)
		s.waiting.Add(1)
	}
	w.room = append(w.room, f)
	if !w.retry.Scheduled() {
		w.Loop().Schedule(&w.retry, w.Loop().Now().Add(roomRetry))
	}
}

// onProgress is called by a loop whose cursor has moved.
func (s *Store) onProgress() {
	select {
	case s.progress <- struct{}{}:
	default:
	}
	s.releaseHeld()
	if s.waiting.Load() == 0 || !s.HasRoom() {
		return
	}
	for _, w := range s.workers {
		if !w.waits.Load() {
			continue
		}
		// A full mailbox does no harm: the loop's own timer looks again.
		_ = w.Loop().Post(func() { s.resumeWaiting(w) })
	}
}

// resumeWaiting resumes the publishers that wait for room, and schedules a
// retry if any remain. Loop only.
func (s *Store) resumeWaiting(w *Worker) {
	if len(w.room) == 0 {
		return
	}
	if s.HasRoom() {
		list := w.room
		w.room = nil
		w.waits.Store(false)
		s.waiting.Add(-1)
		for _, f := range list {
			w.Loop().Contain(f)
		}
	}
	if len(w.room) > 0 && !w.retry.Scheduled() {
		w.Loop().Schedule(&w.retry, w.Loop().Now().Add(roomRetry))
	}
}

// storedAt returns when an entry was stored, in Unix milliseconds. Without a history
// it may be a second early, because reading the clock would slow ingest.
func (s *Store) storedAt(e *stream.Entry) int64 {
	if millis := entry.PlaceAfter(e).Time; millis != 0 {
		return millis
	}
	if millis := s.times.now.Load(); millis != 0 {
		return millis
	}
	return time.Now().UnixMilli()
}

// Matched reports whether every loop has read the log below a position, and wakes those
// that have not. Any goroutine.
func (s *Store) Matched(below stream.Pos) bool {
	if s.slowestReached() >= below {
		return true
	}
	s.wakeLoopsBehind(below)
	return false
}

// AppendRows appends entries of an entry.Row while the window has room, and returns the others.
func (s *Store) AppendRows(list []*stream.Entry) []*stream.Entry {
	s.applied.mu.Lock()
	defer s.applied.mu.Unlock()
	for ; len(list) > 0 && s.reserve(int64(list[0].SizeBytes)); list = list[1:] {
		e := list[0]
		e.Event.(entry.Row).Follow(s.applied.place)
		s.hub.Events.Append(e)
		s.reserved.Add(-int64(e.SizeBytes))
	}
	return list
}
