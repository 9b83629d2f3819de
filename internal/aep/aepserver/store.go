package aepserver

import (
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// backend decides the order of admitted events, has them ingested, and reads them back:
// memoryStore or journalStore.
type backend interface {
	// submit stores the events in order, and tells their submitter once. Loop only.
	submit(submission) progress
	// accepts reports whether submit would accept events of f now.
	accepts(f *hub.Fleet) bool
	// delete removes a session, and calls done on any goroutine with the JSON members that
	// say when its events leave the disk. An error that it returns changes nothing. Unless
	// the store is durable, it does all the work itself, so call it off the loops.
	delete(f *hub.Fleet, session string, done func(erasure string, err error)) error
	// durable reports whether events outlast this process. If so, other nodes may
	// have acknowledged events that are not in memory here yet.
	durable() bool
	// catchUp calls done, on any goroutine, once all acknowledged events are in memory.
	catchUp(done func(error))

	// head returns the place after the last stored event.
	head() history.Cursor
	// cursorOf returns the place after an entry of the live log.
	cursorOf(*stream.Entry) history.Cursor
	// fate calls done, on any goroutine, with what has become of a place.
	fate(fleet string, at history.Cursor, done func(history.Fate, error))
	// locate returns the position from which the live window has all that follows a
	// place, or 0. Unless the place is checked, it also makes sure that it is valid.
	locate(at history.Cursor, checked bool) stream.Pos
	// past returns a reader of what the live window does not have. Loop only.
	past(*cursorReader) past

	queryBackend
}

// storeHooks are what the store needs of the server. Both are required.
type storeHooks struct {
	// endPeers ends a loop's streams and sockets, on that loop, and then calls done.
	endPeers func(w *serve.Worker, onlyWithCursor bool, done func())
	// onBoot is told each boot id, the first one too.
	onBoot func(id string)
}

// eventStore is the way of admitted events into a hub. Any goroutine, unless a method says
// otherwise.
type eventStore struct {
	// Immutable once it serves.
	backend
	hub      *hub.Hub
	hooks    storeHooks
	progress chan struct{} // wakes a sink that waits for the loops
	workers  []*storeWorker
	waker    *fanout.Waker

	// Each has its own lock.
	applied applied
	times   times // without a history
	lines   limit.Log

	// Atomic.
	boot       atomic.Pointer[bootID]
	window     atomic.Pointer[window] // with a history
	restoring  atomic.Bool
	shut       atomic.Bool
	waiting    atomic.Int64 // loops on which ingest waits for room
	reserved   atomic.Int64 // bytes of events that are being appended
	ingested   atomic.Int64
	cursorGaps atomic.Int64
	pagesRead  atomic.Int64
	pageBytes  atomic.Int64

	// Atomic. How far every loop had read the log when reserve last looked.
	slowestAt     atomic.Uint64
	slowestPassed atomic.Int64
}

// newStore returns a store in memory. boot is its id (R55), until a history sets its own.
func newStore(h *hub.Hub, boot string, hooks storeHooks) *eventStore {
	s := &eventStore{hub: h, hooks: hooks, progress: make(chan struct{}, 1)}
	s.backend = memoryStore{s}
	s.setBoot(boot)
	return s
}

type bootID struct {
	id   string
	hash uint32 // see history.Cursor.Log
}

func (s *eventStore) setBoot(id string) {
	s.boot.Store(&bootID{id, history.Hash(id)})
	s.hooks.onBoot(id)
}

// Boot returns the id of this start, or of the history (R55, R804).
func (s *eventStore) Boot() string { return s.boot.Load().id }

// Restoring reports whether the history is being read back.
func (s *eventStore) Restoring() bool { return s.restoring.Load() }

// Shut says that the relay stops, and acknowledges no more requests.
func (s *eventStore) Shut() { s.shut.Store(true) }

// IsShut reports whether Shut has been called.
func (s *eventStore) IsShut() bool { return s.shut.Load() }

// storeCounters are what the store has counted since it was made.
type storeCounters struct {
	EventsIn   int64
	CursorGaps int64 // notices sent to readers with a cursor
	PagesRead  int64 // from the history, for them
	PageBytes  int64 // gauge: the memory of the pages that are not sent yet
}

// Counters returns the current values.
func (s *eventStore) Counters() storeCounters {
	return storeCounters{s.ingested.Load(), s.cursorGaps.Load(), s.pagesRead.Load(), s.pageBytes.Load()}
}
