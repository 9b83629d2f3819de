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
	// Sender identifies the connection or the grant that sends the events. While a fleet's
	// admission window is full, its senders take turns.
	Sender any
	// Pipelined marks an event from a WebSocket. More events may follow in the same read. It
	// must not time out, because storing the later ones without it would leave a hole in its
	// session. OpenTelemetry exports set it too, so that they do not time out.
	Pipelined bool
	// Unpaced marks events that never wait for their fleet's subscribers (R425).
	Unpaced bool
	// MayWait marks a pipelined event that may wait for a shared commit (R1910).
	MayWait bool
	// Ahead marks the audit copy of a command, which may be stored ahead of other waiting
	// events (R868).
	Ahead bool
	// EndCursor, if not nil, is set to the cursor that follows the last event, before OnStored
	// reports success.
	EndCursor *history.Cursor

	charge
}

// isAwaited reports whether an event is a question, a command or its acknowledgement.
func (sub *Submission) isAwaited() bool { return slices.ContainsFunc(sub.Events, (*aep.Event).Awaited) }

// Submitter receives the outcome of a submission. It is a request, a socket, an export or a
// command. It is an interface and not a function, because a closure would cost an allocation
// for each event.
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
