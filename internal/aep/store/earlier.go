package store

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// This file finds the data of a fleet's former owner on a relay that has missed the erasure (R3921).

// Where such data can be, in the words of the log.
const (
	inEvents    = "its events"
	inSummaries = "the summaries of its sessions"
	inTotals    = "its totals of usage"
)

var errRestoring = errors.New(RestoringReason)

// FindFleet returns where the store holds data that a fleet has stored up to a time, or "".
// It asks memory first, so a node that is cut off from its history can usually tell. It blocks.
func (s *Store) FindFleet(name string, until time.Time) (place string, err error) {
	if s.Restoring() {
		return "", errRestoring
	}
	f, millis := s.hub.Find(name), until.UnixMilli()
	if f == nil { // a checkpoint names every fleet that the history has
		return "", nil
	}
	if first := f.FirstStored(); first != 0 && first <= millis {
		return inEvents, nil
	}
	if f.Usage.HasUpTo(millis) {
		return inTotals, nil
	}
	if found, err := s.derived.HasSummaryUpTo(f, millis); found {
		return inSummaries, nil
	} else if err != nil {
		return "", err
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

// beforeEvents precedes a fleet's events from one batch. A node that was cut off gets a former
// owner's events late, and the erasure only after them. The next owner's readers end first.
func (k *sink) beforeEvents(f *hub.Fleet, millis int64) {
	// The checks wait for the end of a read-back.
	if f.NoteStored(millis) && !k.s.Restoring() && k.s.hub.Auth.NoteData(f.Name, inEvents, time.UnixMilli(millis)) {
		k.endPeers(peersOf(f))
	}
}

// afterBucket looks for a former owner's totals, which the bucket may have without their events.
func (k *sink) afterBucket() {
	h := k.s.hub
	for name, erased := range h.Auth.ErasedNames() {
		if f := h.Find(name); f != nil && f.Usage.HasUpTo(erased.UnixMilli()) {
			h.Auth.NoteData(name, inTotals, erased)
		}
	}
}

// beforeIngest is beforeEvents without a history.
func (m memoryStore) beforeIngest(f *hub.Fleet) {
	if f.FirstStored() != 0 {
		return
	}
	if now := time.Now(); f.NoteStored(now.UnixMilli()) {
		m.s.hub.Auth.NoteData(f.Name, inEvents, now)
	}
}
