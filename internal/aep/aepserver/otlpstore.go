package aepserver

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
)

// run prepares the export's events on a goroutine of its own, and has the loop submit
// them.
func (e *export) run() {
	var events []*aep.Event
	refusal := &exportRefusal{status: 500, reason: store.ErrInternal.Error()} // after a panic
	defer e.w.OnLoop(func() { e.submit(events, refusal) })
	defer e.w.Loop().Recover()
	events, refusal = e.prepare()
}

// prepare returns the events that are new, numbered and admitted. It blocks.
func (e *export) prepare() (events []*aep.Event, r *exportRefusal) {
	var mapped []otlp.Event
	e.compute(func() { mapped, r = e.decode() })
	if r != nil || len(mapped) == 0 {
		return nil, r
	}
	e.turn = e.s.exports.of(e.fleet).awaitTurn(mapped)
	caughtUp := make(chan error, 1)
	e.s.store.CatchUp(func(err error) { caughtUp <- err }) // with other nodes' ids and positions
	if err := <-caughtUp; err != nil {
		return nil, unavailableExport(err.Error())
	}
	if e.s.store.Restoring() {
		return nil, unavailableExport(restoringReason)
	}
	e.compute(func() {
		if events, r = e.number(mapped); r == nil {
			r = e.admit(events)
		}
	})
	return events, r
}

// decode maps the body and drops it.
func (e *export) decode() ([]otlp.Event, *exportRefusal) {
	body := bytes.Join(e.pieces, nil)
	e.pieces = nil
	result, err := otlp.Map(e.signal, e.format.encoding, body)
	switch most := e.s.cfg.MaxBatchEvents; {
	case err != nil:
		return nil, &exportRefusal{status: 400, reason: err.Error()}
	case result.Mapped > most:
		return nil, &exportRefusal{status: 413, reason: fmt.Sprintf("the export has more than %d records about agents (AEP_MAX_BATCH); send smaller batches", most)}
	case !e.hold(int64(len(result.Events)) * exportEventBytes):
		return nil, exportsFull()
	}
	e.counts = ExportCounts{Mapped: int64(result.Mapped), Dropped: int64(result.Dropped), Rejected: int64(result.Rejected)}
	e.reason = result.Message
	return result.Events, nil
}

type recordID struct{ session, id string }

// number leaves out the events whose ids are held or that the grant does not allow, and
// gives the others their seq (R1225, R1226). It needs the sessions' turn.
func (e *export) number(mapped []otlp.Event) ([]*aep.Event, *exportRefusal) {
	var (
		scanner   aep.Scanner
		text      []byte
		events    []*aep.Event
		forbidden *exportRefusal
		now       = e.w.Loop().Now().UnixMicro()
		highest   = map[string]int64{}
		numbered  = map[recordID]bool{}
		rejected  = map[recordID]bool{} // has all records that are not duplicates
	)
	for i := range mapped {
		m := &mapped[i]
		name := m.Session + aep.ReportedSuffix
		key, record := recordID{name, m.ID}, recordID{name, cmp.Or(m.Cause, m.ID)} // a span's start is the cause of its end
		if numbered[key] || e.fleet.HoldsReported(name, m.Source, m.ID) {
			continue
		}
		if _, ok := highest[name]; !ok {
			highest[name] = e.fleet.HighestSeq(name)
		}
		seq, reason := max(now, highest[name]+1), ""
		text = m.AppendJSON(text[:0], name, seq)
		if ev, err := entry.ParseRecord(&scanner, &history.Record{Text: text}); err != nil {
			reason = "a record makes no valid event: " + err.Error()
		} else if reason = e.s.hub.RightsRefusal(e.grant, e.fleet, ev); reason != "" {
			forbidden = &exportRefusal{status: 403, reason: reason, from: senderOfEvent(ev)}
		} else {
			events, numbered[key], highest[name] = append(events, ev), true, seq
		}
		rejected[record], e.reason = rejected[record] || reason != "", cmp.Or(e.reason, reason)
	}
	e.counts.recount(rejected)
	if forbidden == nil {
		return events, nil
	}
	if len(events) == 0 && e.counts.Duplicate == 0 {
		return nil, forbidden
	}
	e.s.logRefusal(e.grant, forbidden.from, "otlp", e.client, e.w.Loop().Now(), forbidden.reason)
	return events, nil
}

// recount divides the mapped records: those with an entry are rejected or stay mapped, and
// the others are duplicates.
func (c *ExportCounts) recount(rejected map[recordID]bool) {
	c.Duplicate, c.Mapped = c.Mapped-int64(len(rejected)), 0
	for _, is := range rejected {
		if is {
			c.Rejected++
		} else {
			c.Mapped++
		}
	}
}

func (e *export) admit(events []*aep.Event) *exportRefusal {
	d := e.s.hub.Admit(e.grant, e.fleet, e.client, e.w.Loop().Now(), events...)
	if d.Failed == 0 {
		return nil
	}
	r := &exportRefusal{status: 403, reason: d.Reason, retryAfter: d.RetryAfter, from: senderOfEvent(events[d.Line])}
	if d.Failed != hub.CheckRights {
		r.status = 429
		e.s.hub.CountDenial(d)
	}
	return r
}

// submit hands the result of prepare to the store. Loop only.
func (e *export) submit(events []*aep.Event, r *exportRefusal) {
	switch {
	case r != nil:
		e.finish(r)
	case len(events) == 0:
		e.finish(nil)
	case e.s.store.IsShut():
		e.finish(unavailableExport("shutting down"))
	default:
		e.grant.Count(auth.Published, len(events))
		// As a socket's events, these do not time out: the turn must last until the
		// outcome is known.
		e.s.store.Submit(store.Submission{Worker: e.w.Worker, Fleet: e.fleet, Events: events, From: e, Pipelined: true})
	}
}

// OnStored implements submitter.
func (e *export) OnStored(ev *aep.Event, err error) {
	switch status := 503; {
	case err == nil && e.s.store.IsShut() && !e.s.store.Durable():
		e.finish(unavailableExport("shutting down")) // streams may have missed the events
	case err == nil:
		e.finish(nil)
	default:
		if errors.Is(err, history.ErrTooLarge) {
			status = 413
		} else if errors.Is(err, store.ErrInternal) {
			status = 500
		}
		e.finish(&exportRefusal{status: status, reason: err.Error(), from: senderOfEvent(ev)})
	}
}

// finish releases what the export holds, counts it and answers. Loop only.
func (e *export) finish(r *exportRefusal) {
	e.w.Loop().Cancel(&e.timeout)
	e.s.exports.of(e.fleet).endTurn(e.turn)
	e.release()
	if r == nil {
		e.s.exports.count(e.counts)
		e.accept()
		return
	}
	if r.status != 429 && r.status != 503 { // else the records come again
		e.s.hub.CountRefusal()
		e.s.exports.count(ExportCounts{Rejected: e.counts.Rejected})
	}
	e.refuse(r)
}
