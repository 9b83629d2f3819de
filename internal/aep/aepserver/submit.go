package aepserver

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// submission is the events of one request, one event of a socket, or the audit
// copy of a command.
type submission struct {
	w      *storeWorker
	fleet  *hub.Fleet
	events []*aep.Event // not empty; borrowed until return, but transferred if blocked
	from   submitter
	// pipelined marks a socket's event. More may follow in the same read, and none
	// may time out, because later ones would leave a hole. An export is one too.
	pipelined bool
	// ahead marks the copy of a command, which need not wait for other events (R868).
	ahead bool
	// receipt, if set, gets the place after the last event before OnStored succeeds.
	receipt *history.Cursor
}

// submitter is a request, a socket, an export or a command. It is not a function, because a
// closure would cost an allocation for each event.
type submitter interface {
	// OnStored reports on the loop that the events are ingested, or why they may not
	// be. ev is one of them.
	OnStored(ev *aep.Event, err error)
}

// progress is how far a submission is when submit returns.
type progress uint8

// The results of submit.
const (
	finished progress = iota // OnStored has been called
	queued                   // OnStored comes later; further submissions stay behind this one
	blocked                  // OnStored comes later; further submissions could overtake this one
)

// submitOne submits a single event without allocating a slice for it.
func (s *eventStore) submitOne(sub submission, ev *aep.Event) progress {
	w := sub.w
	sub.events, w.spare = append(w.spare, ev), nil
	p := s.submit(sub)
	if p != blocked {
		sub.events[0] = nil
		w.spare = sub.events[:0]
	}
	return p
}
