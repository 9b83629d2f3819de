package store

import (
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// backend decides the order of admitted events, has them ingested, and reads them back:
// memoryStore or journalStore.
type backend interface {
	// Submit stores the events in order, and tells their submitter once. Loop only.
	Submit(Submission) Progress
	// RequestCommit ends the wait for a shared commit, after the loop's current reads. Loop only.
	RequestCommit(*Worker)
	// Accepts reports whether Submit would accept events of f now.
	Accepts(f *hub.Fleet) bool
	// Delete removes a session, and calls done on any goroutine with the JSON members that
	// say when its events leave the disk. An error that it returns changes nothing. Unless
	// the store is durable, it does all the work itself, so call it off the loops.
	Delete(f *hub.Fleet, session string, done func(erasure string, err error)) error
	// erase does the work of Store.Erase. It blocks.
	erase(name string) (members string, err error)
	// stalledFor returns how long the events that are being stored have taken so far.
	stalledFor() time.Duration
	// Durable reports whether events outlast this process. If so, other nodes may
	// have acknowledged events that are not in memory here yet.
	Durable() bool
	// CatchUp calls done, on any goroutine, once all acknowledged events are in memory.
	CatchUp(done func(error))

	// Head returns the place after the last stored event.
	Head() history.Cursor
	// CursorOf returns the place after an entry of the live log.
	CursorOf(*stream.Entry) history.Cursor
	// CursorStatus calls done, on any goroutine, with what has become of a place.
	CursorStatus(fleet string, at history.Cursor, done func(history.CursorStatus, error))
	// locate returns the position from which the live window has all that follows a
	// place, or 0. Unless the place is checked, it also makes sure that it is valid.
	locate(at history.Cursor, checked bool) stream.Pos
	// past returns a reader of what the live window does not have. Loop only.
	past(*Reader) past

	queryBackend
}

// Hooks are what the store needs of the server. Both are required.
type Hooks struct {
	// EndPeers ends some of a loop's streams and sockets, on that loop, and then calls done.
	EndPeers func(w *serve.Worker, which PeerChoice, done func())
	// OnBoot is told each boot id, the first one too.
	OnBoot func(id string)
}

// Store is the way of admitted events into a hub. Any goroutine, unless a method says
// otherwise.
type Store struct {
	// Immutable once it serves.
	backend
	hub      *hub.Hub
	derived  *derived.State
	hooks    Hooks
	progress chan struct{} // wakes a sink that waits for the loops
	workers  []*Worker
	waker    *fanout.Waker

	sharesCommits bool

	// Each has its own lock.
	admission admission
	applied   applied
	times     times // without a history
	lines     limit.Log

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

	// Atomic. The sum of the workers' low-latency connections.
	lowLatencyReaders atomic.Int64

	// Atomic. How far every loop had read the log when reserve last looked.
	slowestAt     atomic.Uint64
	slowestPassed atomic.Int64
}

// New returns a store in memory. boot is its id (R55), until a history sets its own.
func New(h *hub.Hub, boot string, hooks Hooks) *Store {
	s := &Store{hub: h, derived: derived.New(h), hooks: hooks, progress: make(chan struct{}, 1)}
	s.backend = memoryStore{s}
	s.setBoot(boot)
	return s
}

type bootID struct {
	id   string
	hash uint32 // see history.Cursor.Log
}

func (s *Store) setBoot(id string) {
	s.boot.Store(&bootID{id, history.Hash(id)})
	s.hooks.OnBoot(id)
}

// Boot returns the id of this start, or of the history (R55, R804).
func (s *Store) Boot() string { return s.boot.Load().id }

// RestoringReason is what clients are told while the history is being read back.
const RestoringReason = "the relay is reading its history back"

// Restoring reports whether the history is being read back.
func (s *Store) Restoring() bool { return s.restoring.Load() }

// Tick must be called every second.
func (s *Store) Tick() {
	s.tickAdmission()
	s.derived.ExpireTotals(time.Now())
	if !s.Durable() {
		s.markTime()
	}
}

// Shut says that the relay stops, and acknowledges no more requests.
func (s *Store) Shut() {
	s.shut.Store(true)
	if js, ok := s.backend.(journalStore); ok {
		js.j.Flush()
	}
}

// IsShut reports whether Shut has been called.
func (s *Store) IsShut() bool { return s.shut.Load() }

// Traffic is what the store has counted since it was made.
type Traffic struct {
	EventsIn   int64
	CursorGaps int64 // notices sent to readers with a cursor
	PagesRead  int64 // from the history, for them
	PageBytes  int64 // gauge: the memory of the pages that are not sent yet
}

// Traffic returns the current values.
func (s *Store) Traffic() Traffic {
	return Traffic{s.ingested.Load(), s.cursorGaps.Load(), s.pagesRead.Load(), s.pageBytes.Load()}
}

// PeerChoice selects streams and sockets. Any loop.
type PeerChoice func(g *auth.Grant, hasCursor bool) bool
