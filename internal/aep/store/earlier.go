package store

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// A fleet's name can be erased and then given to a new owner. This file finds the former
// owner's data on a relay that has missed the erasure, so that it is not served to the new
// owner (R3921).

// The places where such data can be, worded for log messages.
const (
	inEvents    = "its events"
	inSummaries = "the summaries of its sessions"
	inTotals    = "its totals of usage"
)

var errRestoring = errors.New(RestoringReason)

// FindFleet reports whether the store has data that the named fleet stored at or before until.
// It returns a description of where that data is, or "" if there is none. It looks in memory
// first, so a node that cannot reach its history can usually still answer. It blocks.
func (s *Store) FindFleet(name string, until time.Time) (place string, err error) {
	if s.Restoring() {
		return "", errRestoring
	}
	millis := until.UnixMilli()
	f, first, isKnown := s.hub.Trace(name)
	if !isKnown { // a checkpoint names every fleet that the history has
		return "", nil
	}
	if first != 0 && first <= millis {
		return inEvents, nil
	}
	if f != nil { // otherwise it is retired, and has neither totals nor summaries
		if f.Usage.HasUpTo(millis) {
			return inTotals, nil
		}
		if found, err := s.derived.HasSummaryUpTo(f, millis); found {
			return inSummaries, nil
		} else if err != nil {
			return "", err
		}
	}
	js, durable := s.backend.(journalStore)
	if !durable {
		return "", nil
	}
	if found, err := js.hasEventUpTo(name, millis); !found {
		return "", err
	}
	return inEvents, nil
}

// hasEventUpTo reads the history from its beginning to that time.
func (js journalStore) hasEventUpTo(fleet string, millis int64) (bool, error) {
	reader := js.j.NewReader(history.Oldest, nil)
	reader.OfFleet(fleet)
	search := &eventSearch{fleet: fleet, millis: millis}
	isOver := false
	err := js.InSteps(fleet, func(ctx context.Context) (more bool, err error) {
		end, err := reader.Read(ctx, search)
		isOver = end || search.found || reader.Cursor().Time > millis
		return !isOver, err
	})
	if err == nil && !isOver {
		err = context.Canceled // the relay is stopping
	}
	return search.found, err
}

// eventSearch implements history.Visitor.
type eventSearch struct {
	fleet  string
	millis int64
	found  bool
}

func (e *eventSearch) Event(r *history.Record) (more bool) {
	e.found = r.Fleet == e.fleet && r.After.Time <= e.millis
	return !e.found
}

// Gap does nothing, because no reader gets what is missing.
func (*eventSearch) Gap(history.Gap, history.Cursor) {}

// beforeEvents is called before a fleet's events from one batch, stored at millis, are applied.
// A fleet's name can be erased and given to a new owner. A node that was disconnected from the
// cluster can then receive the former owner's events late, ahead of the marker that erases
// them. If these events predate an erasure that the access file lists and this node has not
// applied, beforeEvents disconnects the fleet's clients, which belong to the new owner and must
// not see them.
func (k *sink) beforeEvents(f *hub.Fleet, millis int64) {
	// During recovery there are no readers, and the checks for old data run once it is over.
	if f.NoteStored(millis) && !k.s.Restoring() && k.s.hub.Auth.NoteData(f.Name, inEvents, time.UnixMilli(millis)) {
		k.endPeers(peersOf(f))
	}
}

// afterBucket runs after a sync with the cluster's key-value bucket. It looks for usage totals
// that predate a fleet's erasure, so that they are not served to a new owner of the fleet's
// name. The bucket can still have such totals after their events are gone.
func (k *sink) afterBucket() {
	h := k.s.hub
	for name, erased := range h.Auth.ErasedNames() {
		if f := h.Find(name); f != nil && f.Usage.HasUpTo(erased.UnixMilli()) {
			h.Auth.NoteData(name, inTotals, erased)
		}
	}
}

// beforeIngest does the work of beforeEvents on a relay without a history: it records when a
// fleet stored its first event.
func (m memoryStore) beforeIngest(f *hub.Fleet) {
	if f.FirstStored() != 0 {
		return
	}
	if now := time.Now(); f.NoteStored(now.UnixMilli()) {
		m.s.hub.Auth.NoteData(f.Name, inEvents, now)
	}
}
