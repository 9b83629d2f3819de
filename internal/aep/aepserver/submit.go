package aepserver

import (
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// store decides the order of admitted events and has them ingested: memoryStore
// or journalStore. Loop only.
type store interface {
	// submit stores the events in order, and tells their submitter once.
	submit(submission) progress
	// hasRoom reports whether submit would accept events of f now.
	hasRoom(f *hub.Fleet) bool
	// deleteSession carries out a permitted deletion and answers its request.
	deleteSession(*serve.Exchange, *auth.Grant, *deletion)
	// durable reports whether events outlast this process. If so, other nodes may
	// have acknowledged events that are not in memory here yet.
	durable() bool
	// catchUp calls done, on any goroutine, once all acknowledged events are in memory.
	catchUp(done func(error))

	// head returns the place after the last stored event. Any goroutine.
	head() history.Cursor
	// cursorOf returns the place after an entry of the live log. Any goroutine.
	cursorOf(*stream.Entry) history.Cursor
	// locate returns the position from which the live window has all that follows a
	// place, or 0. Unless the place is checked, it also makes sure that it is valid.
	locate(at history.Cursor, checked bool) stream.Pos
	// past returns a reader of what the live window does not have.
	past(*cursorReader) past
	// fate calls done, on any goroutine, with what has become of a place.
	fate(fleet string, at history.Cursor, done func(history.Fate, error))
}

// submission is the events of one request, one event of a socket, or the audit
// copy of a command.
type submission struct {
	w      *worker
	fleet  *hub.Fleet
	events []*aep.Event // not empty; borrowed until return, but transferred if blocked
	from   submitter
	// pipelined marks a socket's event. More may follow in the same read, and none
	// may time out, because later ones would leave a hole. An export is one too.
	pipelined bool
	// receipt, if set, gets the place after the last event before onStored succeeds.
	receipt *history.Cursor
}

// submitter is a body, a socket or a dispatch. It is not a function, because a
// closure would cost an allocation for each event.
type submitter interface {
	// onStored reports on the loop that the events are ingested, or why they may not
	// be. ev is one of them.
	onStored(ev *aep.Event, err error)
}

// progress is how far a submission is when submit returns.
type progress uint8

const (
	finished progress = iota // onStored has been called
	queued                   // onStored comes later; further submissions stay behind this one
	blocked                  // onStored comes later; further submissions could overtake this one
)

// submitOne submits a single event without allocating a slice for it.
func (s *Surface) submitOne(sub submission, ev *aep.Event) progress {
	w := sub.w
	sub.events, w.spare = append(w.spare, ev), nil
	p := s.store.submit(sub)
	if p != blocked {
		sub.events[0] = nil
		w.spare = sub.events[:0]
	}
	return p
}

// results carries answers from other goroutines to a loop in order, with one
// post for many. The journal's budget and the other loops' mailboxes bound it.
type results struct {
	mu    sync.Mutex
	queue []func()
}

// onLoop runs f on w's loop. Any goroutine.
func (w *worker) onLoop(f func()) {
	w.results.mu.Lock()
	w.results.queue = append(w.results.queue, f)
	first := len(w.results.queue) == 1
	w.results.mu.Unlock()
	if first {
		w.Loop().PostOrLater(w.runResults)
	}
}

func (w *worker) runResults() {
	w.results.mu.Lock()
	queue := w.results.queue
	w.results.queue = nil
	w.results.mu.Unlock()
	for _, f := range queue {
		w.Loop().Contain(f)
	}
}
