package otlpintake

import (
	"cmp"
	"errors"
	"maps"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

// maxGroupEvents bounds the events of exports that are stored together, to about a
// megabyte. A larger export is stored alone.
const maxGroupEvents = 2048

// group is a series of OTLP exports for the same sessions that are stored in one commit
// (R4210). The first export holds the lock on those sessions, and the others were waiting
// behind it. Their events form one submission, which keeps them in order and gives them one
// outcome. It implements store.Submitter.
//
// Only the first export's goroutine may use a group while that goroutine runs, and afterwards
// only that export's event loop. Exports that share a trace are never in one group, because
// each must lock the trace first.
type group struct {
	exports   []*Export
	events    []*aep.Event // numbered and admitted
	failure   *Refusal     // of every export that has no refusal of its own
	numbering              // of the events
}

// prepare gathers the exports, and numbers and admits their new events. It needs the first
// export's turn, and blocks.
func (g *group) prepare() *Refusal {
	first := g.exports[0]
	g.gather()
	caughtUp := make(chan error, 1)
	first.intake.store.CatchUp(func(err error) { caughtUp <- err }) // with other nodes' ids and positions
	if err := <-caughtUp; err != nil {
		return Unavailable(err.Error())
	}
	if first.intake.store.Restoring() {
		return Unavailable(store.RestoringReason)
	}
	if err := first.loadOwners(); err != nil {
		return Unavailable(err.Error())
	}
	first.intake.Compute(first.Fleet, func(slot *share.Turn) {
		for _, e := range g.exports {
			e.refusal = g.add(slot, e)
		}
	})
	return nil
}

// gather adds to the group the exports that are waiting for the first export's lock on its
// sessions, so that all are stored in one commit. It stops at maxGroupEvents, and adds none if
// one of the sessions has no stored event yet. It must run before this node catches up with the
// stored event history, because catching up has to cover every event that was acknowledged
// before any export of the group arrived (R1228).
func (g *group) gather() {
	first := g.exports[0]
	for _, session := range first.turn.keys {
		if first.Fleet.HighestSeq(session+aep.ReportedSuffix) == 0 {
			return // its first stored event decides who else may publish in a session
		}
	}
	room := maxGroupEvents - len(first.mapped)
	behind := first.intake.of(first.Fleet).sessions.takeAlong(first.turn, func(e *Export) bool {
		room -= len(e.mapped)
		return room >= 0
	})
	g.exports = append(g.exports, behind...)
}

// add numbers and admits an export's events. If it refuses them, the group stays as it was.
func (g *group) add(slot *share.Turn, e *Export) *Refusal {
	events, own, r := e.number(slot, g.numbering)
	e.mapped = nil
	if r != nil {
		return r
	}
	if r := e.admit(slot, events); r != nil {
		return r
	}
	e.events = events
	if len(g.events) == 0 {
		g.numbering = own // so a large export, which is alone, is not copied
	} else {
		maps.Copy(g.highest, own.highest)
		maps.Copy(g.ids, own.ids)
	}
	g.events = append(g.events, events...)
	return nil
}

// submit hands the result of prepare to the store. Loop only.
func (g *group) submit() {
	switch first := g.exports[0]; {
	case g.failure != nil:
		g.finish(g.failure)
	case len(g.events) == 0:
		g.finish(nil)
	case first.intake.store.IsShut():
		g.finish(Unavailable("shutting down"))
	default:
		for _, e := range g.exports {
			hub.CountPublished(e.Grant, e.events...)
			e.events = nil
		}
		events := g.events
		g.events, g.numbering = nil, numbering{}
		// Pipelined keeps the submission from timing out. The sessions' turn must last until
		// it is certain whether the events were stored.
		first.intake.store.Submit(store.Submission{
			Worker: first.Worker, Fleet: first.Fleet, Events: events, From: g, Sender: first.Grant, Pipelined: true,
			Unpaced: true, // exports queue for their sessions, so their waits would add up
		})
	}
}

// OnStored implements store.Submitter.
func (g *group) OnStored(ev *aep.Event, err error) {
	s := g.exports[0].intake.store
	switch status := 503; {
	case err == nil && s.IsShut() && !s.Durable():
		g.finish(Unavailable("shutting down")) // streams may have missed the events
	case err == nil:
		g.finish(nil)
	default:
		if errors.Is(err, history.ErrTooLarge) && len(g.exports) == 1 { // else each may fit when it is retried
			status = 413
		} else if errors.Is(err, store.ErrInternal) {
			status = 500
		}
		g.finish(&Refusal{Status: status, Reason: err.Error(), Event: ev})
	}
}

// finish reports the outcome to each export, on that export's loop. A failure also applies to
// an export that had only duplicates, because their originals may be among the events that
// failed. Loop only.
func (g *group) finish(r *Refusal) {
	first := g.exports[0]
	for _, e := range g.exports[1:] {
		e.Worker.OnLoop(func() { e.finish(cmp.Or(e.refusal, r)) })
	}
	first.finish(cmp.Or(first.refusal, r))
}
