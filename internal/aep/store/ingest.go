package store

import (
	"time"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// Ingest appends a new entry of fleet f to the in-memory log and, if it is an ordinary event
// (not, say, a heartbeat or a command), atomically to its session's buffer (R141 to R144). It
// returns false if the log has no room. The caller must call Wake afterwards. Any goroutine.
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
	s.hub.Insert(f, e, key, s.storedAt(f, e), stamp)
	return true
}

// reserve reserves size bytes in the in-memory log, and reports whether they fit. The log is a
// ring buffer, so an append must not overwrite entries that a loop has not read: ingest waits
// for the loops, never the reverse. Unread entries fill at most half of the log, which leaves
// the other half to subscribers that are catching up. Reservations of concurrent calls count
// too. An event of any size fits once all loops have read everything. After a success, the
// caller subtracts size from s.reserved when it has appended.
func (s *Store) reserve(size int64) bool {
	if !s.Durable() && !s.admission.isShared() {
		// No admission window limits this fleet, so in a flood even live subscribers are this far
		// behind. At half of the log, a short pause would be enough for it to overtake them.
		return s.reserveWithin(size, 8)
	}
	return s.reserveWithin(size, 2)
}

// reserveWithin is reserve for unread entries that may fill 1/parts of the log.
func (s *Store) reserveWithin(size, parts int64) bool {
	ahead := s.reserved.Add(size)
	entries, bytes := s.hub.Events.Capacity()
	next, total := s.hub.Events.Next(), s.hub.Events.TotalBytes()
	fits := func(at stream.Pos, passed int64) bool {
		return int64(next-at) < max(int64(entries)/parts, 1) && total-passed+ahead <= max(bytes/parts, size)
	}
	// Loops only move forward, so their positions from an earlier call are a safe lower bound.
	// That is usually enough, and saves asking each loop.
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
			w.Loop().Wake() // it may be asleep, because none of its unread events matches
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

// LoopsKeepUp reports whether every loop has less than half of the log to read. Any goroutine.
func (s *Store) LoopsKeepUp() bool { return s.reserveWithin(0, 2) }

// Wake wakes the loops that may have a match for the new events. Any goroutine,
// after ingest.
func (s *Store) Wake() { s.waker.Wake() }

// roomRetry is how often a waiting publisher polls for room in the in-memory log. Polling is
// only the fallback: a loop that makes progress normally resumes publishers at once.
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
		// If the loop's mailbox is full, the error does no harm: the loop's retry timer checks
		// again.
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

// storedAt returns when an entry was stored, in Unix milliseconds. Without a history it uses a
// clock that is updated once a second, so the result may be a second early. Reading the real
// clock for each event would slow ingest. It is read until a tick passes the fleet's first event,
// because a new owner's data would otherwise seem to predate the erasure of its name (R3921).
func (s *Store) storedAt(f *hub.Fleet, e *stream.Entry) int64 {
	if millis := entry.PlaceAfter(e).Time; millis != 0 {
		return millis
	}
	if millis := s.times.now.Load(); millis != 0 && millis >= f.FirstStored() {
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

// AppendRows appends changes of the session list (entries that hold an entry.Row) to the
// in-memory log for as long as it has room. It returns the entries that did not fit.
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
