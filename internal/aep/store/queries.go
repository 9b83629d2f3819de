package store

import (
	"context"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// queryBackend is what lists of sessions and of their events need of a backend. Its
// methods block, so call them off the loops.
type queryBackend interface {
	// InSteps calls step repeatedly until it returns false, taking turns with other fleets'
	// reads.
	InSteps(fleet string, step func(context.Context) (more bool, err error)) error
	// inBackground schedules f, which takes turns with other fleets' reads. It fails if too
	// many jobs are waiting. It does not block.
	inBackground(fleet string, f func()) error
	// Since returns the period that begins at a time in Unix milliseconds.
	Since(millis int64) Period
	// EventsIn passes the stored events of a batch to visit, the last first. Call it in a step.
	EventsIn(ctx context.Context, batch uint64, visit func(*history.Record)) error
	// StoredEvents reads a session's stored events, the newest batch first. If it stops early,
	// rest is the batch at which to continue: no later batch has an unread event.
	StoredEvents(StoredEvents) (rest uint64, err error)
}

// Period is the time from some moment on.
type Period struct {
	// Includes reports whether a write with that batch and time is in the period.
	Includes func(batch uint64, millis int64) bool
}

// StoredEvents asks for the stored events of a session.
type StoredEvents struct {
	Turn    string // the fleet in whose turn it reads
	Fleet   *hub.Fleet
	Session string
	Table   *summary.Table // from TableOf
	High    uint64         // the first batch to read; it may come from a node that is ahead
	// Visit takes an event, and reports whether it counts.
	Visit func(ev *aep.Event, after history.Cursor) bool
	// Enough reports whether the caller can do without the events whose sequence is lower than
	// below.
	Enough func(below stream.Sequence) bool
}

func (memoryStore) InSteps(_ string, step func(context.Context) (bool, error)) (err error) {
	for more := true; more && err == nil; {
		more, err = step(context.Background())
	}
	return err
}

func (memoryStore) inBackground(_ string, f func()) error {
	go f()
	return nil
}

func (m memoryStore) Since(millis int64) Period {
	first := uint64(m.s.times.at(millis))
	return Period{Includes: func(batch uint64, _ int64) bool { return batch >= first }}
}

func (memoryStore) EventsIn(context.Context, uint64, func(*history.Record)) error { return nil }

func (memoryStore) StoredEvents(StoredEvents) (uint64, error) { return 0, nil }
