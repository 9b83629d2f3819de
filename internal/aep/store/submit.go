package store

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// Submission is the events of one request, one event of a socket, or the audit
// copy of a command.
type Submission struct {
	Worker *Worker
	Fleet  *hub.Fleet
	Events []*aep.Event // not empty; borrowed until return, but transferred if blocked
	From   Submitter
	// Sender is the connection or the grant that takes turns with others of its fleet.
	Sender any
	// Pipelined marks a socket's event. More may follow in the same read, and none
	// may time out, because later ones would leave a hole. An export is one too.
	Pipelined bool
	// MayWait marks a pipelined event that may wait for a shared commit (R1910).
	MayWait bool
	// Ahead marks the copy of a command, which need not wait for other events (R868).
	Ahead bool
	// EndCursor, if set, gets the place after the last event before OnStored succeeds.
	EndCursor *history.Cursor

	charge
}

// isAwaited reports whether an event is a question, a command or its acknowledgement.
func (sub *Submission) isAwaited() bool { return slices.ContainsFunc(sub.Events, (*aep.Event).Awaited) }

// Submitter is a request, a socket, an export or a command. It is not a function, because a
// closure would cost an allocation for each event.
type Submitter interface {
	// OnStored reports on the loop that the events are ingested, or why they may not
	// be. ev is one of them.
	OnStored(ev *aep.Event, err error)
}

// Pipeline is a Submitter that has more to submit while its events are being stored.
type Pipeline interface {
	// OnQueued reports on the loop that a submission which was Blocked is now Queued.
	OnQueued()
}

// Progress is how far a submission is when submit returns.
type Progress uint8

// The results of submit.
const (
	Finished Progress = iota // OnStored has been called
	Queued                   // OnStored comes later; further submissions stay behind this one
	Blocked                  // OnStored comes later; further submissions could overtake this one
)

// SubmitOne submits a single event without allocating a slice for it.
func (s *Store) SubmitOne(sub Submission, ev *aep.Event) Progress {
	w := sub.Worker
	sub.Events, w.spare = append(w.spare, ev), nil
	p := s.Submit(sub)
	if p != Blocked {
		sub.Events[0] = nil
		w.spare = sub.Events[:0]
	}
	return p
}
