package aepserver

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
)

// exportPieceBytes is the size of the pieces in which a body is kept, so that no loop
// copies a large one to grow it.
const exportPieceBytes = 64 << 10

// exportRefusal is why nothing of an export is stored.
type exportRefusal struct {
	status     int
	reason     string // is logged, so it must not quote the body
	retryAfter time.Duration
	event      *aep.Event // the one that is to blame, or nil
}

// unavailableExport returns a refusal that exporters retry.
func unavailableExport(reason string) *exportRefusal {
	return &exportRefusal{status: 503, reason: reason}
}

// exportOrigin is where an export comes from.
type exportOrigin struct {
	worker   *store.Worker
	grant    *auth.Grant
	fleet    *hub.Fleet
	client   netip.Addr
	signal   otlp.Signal
	encoding otlp.Encoding
	// maxEvents is the most records about agents that it may have.
	maxEvents int
	// answer gets the outcome, once, on the loop: a refusal, or else nil with the number of
	// rejected records and the first one's reason.
	answer func(r *exportRefusal, rejected int, reason string)
	// dropped is told, on any goroutine, of forbidden events that others are stored without.
	dropped func(*exportRefusal)
}

// exportJob is one export on its way into the store. It implements store.Submitter.
type exportJob struct {
	// Immutable after construction.
	exportOrigin
	intake *exports

	// Owned by the loop, but by prepare while that runs.
	pieces [][]byte
	held   int64 // of the budget for exports
	turn   *sessionTurn
	counts ExportCounts
	reason string // why the first record was rejected
}

// newExport returns an export without a body. It holds nothing until it starts.
func (t *exports) newExport(from exportOrigin) *exportJob {
	return &exportJob{exportOrigin: from, intake: t}
}

// add appends to the body. p is borrowed until return. Loop only.
func (e *exportJob) add(p []byte) {
	if last := len(e.pieces) - 1; last >= 0 && len(e.pieces[last])+len(p) <= exportPieceBytes {
		e.pieces[last] = append(e.pieces[last], p...)
	} else {
		e.pieces = append(e.pieces, slices.Clone(p))
	}
}

// start has a whole body of that size stored, or returns why not. Loop only.
func (e *exportJob) start(bytes int64) *exportRefusal {
	if !e.hold(bytes) {
		return exportsFull()
	}
	go e.run()
	return nil
}

// run prepares the export's events on a goroutine of its own, and has the loop submit
// them.
func (e *exportJob) run() {
	var events []*aep.Event
	refusal := &exportRefusal{status: 500, reason: store.ErrInternal.Error()} // after a panic
	defer e.worker.OnLoop(func() { e.submit(events, refusal) })
	defer e.worker.Loop().Recover()
	events, refusal = e.prepare()
}

// prepare returns the events that are new, numbered and admitted. It blocks.
func (e *exportJob) prepare() (events []*aep.Event, r *exportRefusal) {
	var mapped []otlp.Event
	e.intake.compute(e.fleet, func() { mapped, r = e.decode() })
	if r != nil || len(mapped) == 0 {
		return nil, r
	}
	e.turn = e.intake.of(e.fleet).awaitTurn(mapped)
	caughtUp := make(chan error, 1)
	e.intake.store.CatchUp(func(err error) { caughtUp <- err }) // with other nodes' ids and positions
	if err := <-caughtUp; err != nil {
		return nil, unavailableExport(err.Error())
	}
	if e.intake.store.Restoring() {
		return nil, unavailableExport(store.RestoringReason)
	}
	e.intake.compute(e.fleet, func() {
		if events, r = e.number(mapped); r == nil {
			r = e.admit(events)
		}
	})
	return events, r
}

// decode maps the body and drops it.
func (e *exportJob) decode() ([]otlp.Event, *exportRefusal) {
	body := bytes.Join(e.pieces, nil)
	e.pieces = nil
	result, err := otlp.Map(e.signal, e.encoding, body)
	switch most := e.maxEvents; {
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
func (e *exportJob) number(mapped []otlp.Event) ([]*aep.Event, *exportRefusal) {
	var (
		scanner   aep.Scanner
		text      []byte
		events    []*aep.Event
		forbidden *exportRefusal
		now       = e.worker.Loop().Now().UnixMicro()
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
		} else if reason = e.intake.hub.RightsRefusal(e.grant, e.fleet, ev); reason != "" {
			forbidden = &exportRefusal{status: 403, reason: reason, event: ev}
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
	e.dropped(forbidden)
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

func (e *exportJob) admit(events []*aep.Event) *exportRefusal {
	d := e.intake.hub.Admit(e.grant, e.fleet, e.client, e.worker.Loop().Now(), events...)
	if d.Failed == 0 {
		return nil
	}
	r := &exportRefusal{status: 403, reason: d.Reason, retryAfter: d.RetryAfter, event: events[d.Line]}
	if d.Failed != hub.CheckRights {
		r.status = 429
		e.intake.hub.CountDenial(d)
	}
	return r
}

// submit hands the result of prepare to the store. Loop only.
func (e *exportJob) submit(events []*aep.Event, r *exportRefusal) {
	switch {
	case r != nil:
		e.finish(r)
	case len(events) == 0:
		e.finish(nil)
	case e.intake.store.IsShut():
		e.finish(unavailableExport("shutting down"))
	default:
		e.grant.Count(auth.Published, len(events))
		// As a socket's events, these do not time out: the turn must last until the
		// outcome is known.
		e.intake.store.Submit(store.Submission{Worker: e.worker, Fleet: e.fleet, Events: events, From: e, Pipelined: true})
	}
}

// OnStored implements submitter.
func (e *exportJob) OnStored(ev *aep.Event, err error) {
	switch status := 503; {
	case err == nil && e.intake.store.IsShut() && !e.intake.store.Durable():
		e.finish(unavailableExport("shutting down")) // streams may have missed the events
	case err == nil:
		e.finish(nil)
	default:
		if errors.Is(err, history.ErrTooLarge) {
			status = 413
		} else if errors.Is(err, store.ErrInternal) {
			status = 500
		}
		e.finish(&exportRefusal{status: status, reason: err.Error(), event: ev})
	}
}

// finish releases what the export holds, counts it and answers. Loop only.
func (e *exportJob) finish(r *exportRefusal) {
	e.intake.of(e.fleet).endTurn(e.turn)
	e.release()
	if r == nil {
		e.intake.count(e.counts)
		e.answer(nil, int(e.counts.Rejected), e.reason)
		return
	}
	if r.status != 429 && r.status != 503 { // else the records come again
		e.intake.hub.CountRefusal()
		e.intake.count(ExportCounts{Rejected: e.counts.Rejected})
	}
	e.answer(r, 0, "")
}
