package aepserver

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
	// inSteps calls step, in a fleet's turn, until it returns false.
	inSteps(fleet string, step func(context.Context) (more bool, err error)) error
	// since returns the period that begins at a time in Unix milliseconds.
	since(millis int64) period
	// eventBefore returns the session's stored event that a place follows, or nil. Call it
	// in a step.
	eventBefore(ctx context.Context, f *hub.Fleet, session string, at summary.Place) (*aep.Event, error)
	// readBack reads a session's stored events, the newest batch first. If it stops early,
	// no batch above rest has an unread event.
	readBack(readBack) (rest uint64, err error)
}

// period is the time from some moment on.
type period struct {
	// firstBatch is the oldest batch that is still stored, or 0 without a history.
	firstBatch uint64
	// includes reports whether a write with that batch and time is in the period.
	includes func(batch uint64, millis int64) bool
}

// readBack asks for the stored events of a session.
type readBack struct {
	turn    string // the fleet in whose turn it reads
	fleet   *hub.Fleet
	session string
	high    uint64 // the first batch to read; it may come from a node that is ahead
	// visit takes an event, and reports whether it counts.
	visit func(ev *aep.Event, after history.Cursor) bool
	// enough reports whether the events below a position are not wanted.
	enough func(below stream.Sequence) bool
}

func (memoryStore) inSteps(_ string, step func(context.Context) (bool, error)) (err error) {
	for more := true; more && err == nil; {
		more, err = step(context.Background())
	}
	return err
}

func (m memoryStore) since(millis int64) period {
	first := uint64(m.s.times.at(millis))
	return period{includes: func(batch uint64, _ int64) bool { return batch >= first }}
}

func (memoryStore) eventBefore(context.Context, *hub.Fleet, string, summary.Place) (*aep.Event, error) {
	return nil, nil
}

func (memoryStore) readBack(readBack) (uint64, error) { return 0, nil }
