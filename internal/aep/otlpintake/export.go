package otlpintake

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
)

// exportPieceBytes is the size of the pieces in which a body is kept, so that no loop
// copies a large one to grow it.
const exportPieceBytes = 64 << 10

// Refusal is why nothing of an export is stored.
type Refusal struct {
	Status     int
	Reason     string // is logged, so it must not quote the body
	RetryAfter time.Duration
	Event      *aep.Event // the one that is to blame, or nil
}

// Unavailable returns a refusal that exporters retry.
func Unavailable(reason string) *Refusal {
	return &Refusal{Status: 503, Reason: reason}
}

// Origin is where an export comes from.
type Origin struct {
	Worker   *store.Worker
	Grant    *auth.Grant
	Fleet    *hub.Fleet
	Client   netip.Addr
	Signal   otlp.Signal
	Encoding otlp.Encoding
	// MaxEvents is the most records about agents that it may have.
	MaxEvents int
	// Answer gets the outcome, once, on the loop: a refusal, or else nil with the number of
	// rejected records and the first one's reason.
	Answer func(r *Refusal, rejected int, reason string)
	// Dropped is told, on any goroutine, of forbidden events that others are stored without.
	Dropped func(*Refusal)
}

// Export is one export on its way into the store. It implements store.Submitter.
type Export struct {
	// Immutable after construction.
	Origin
	intake *Intake

	// Owned by the loop, but by prepare while that runs.
	pieces [][]byte
	held   int64 // of the budget for exports
	batch  *otlp.Batch
	traces *turn // from mapping until the batch is remembered
	turn   *turn // of its sessions
	counts Counts
	reason string // why the first record was rejected
}

// NewExport returns an export without a body. It holds nothing until it starts.
func (t *Intake) NewExport(from Origin) *Export {
	return &Export{Origin: from, intake: t}
}

// Add appends to the body. p is borrowed until return. Loop only.
func (e *Export) Add(p []byte) {
	if last := len(e.pieces) - 1; last >= 0 && len(e.pieces[last])+len(p) <= exportPieceBytes {
		e.pieces[last] = append(e.pieces[last], p...)
	} else {
		e.pieces = append(e.pieces, slices.Clone(p))
	}
}

// Start has a whole body stored, or returns why not. The body counts as so many bytes.
// Loop only.
func (e *Export) Start(bytes int64) *Refusal {
	if !e.hold(bytes) {
		return e.intake.exportsFull()
	}
	go e.run()
	return nil
}

// run prepares the export's events on a goroutine of its own, and has the loop submit
// them.
func (e *Export) run() {
	var events []*aep.Event
	refusal := &Refusal{Status: 500, Reason: store.ErrInternal.Error()} // after a panic
	defer e.Worker.OnLoop(func() { e.submit(events, refusal) })
	defer e.Worker.Loop().Recover()
	events, refusal = e.prepare()
}

// prepare returns the events that are new, numbered and admitted. It blocks.
func (e *Export) prepare() (events []*aep.Event, r *Refusal) {
	e.decoders().Do(e.Fleet.Name, func(slot *share.Turn) { r = e.decode(slot) })
	if r != nil {
		return nil, r
	}
	own := e.intake.of(e.Fleet)
	e.traces = own.traces.await(e.batch.Traces())
	var mapped []otlp.Event
	e.intake.Compute(e.Fleet, func(slot *share.Turn) { mapped, r = e.mapBatch(slot, &own.memory) })
	if r != nil || len(mapped) == 0 {
		return nil, r
	}
	sessions := make([]string, len(mapped))
	for i := range mapped {
		sessions[i] = mapped[i].Session
	}
	e.turn = own.sessions.await(sessions)
	caughtUp := make(chan error, 1)
	e.intake.store.CatchUp(func(err error) { caughtUp <- err }) // with other nodes' ids and positions
	if err := <-caughtUp; err != nil {
		return nil, Unavailable(err.Error())
	}
	if e.intake.store.Restoring() {
		return nil, Unavailable(store.RestoringReason)
	}
	if err := e.loadOwners(); err != nil {
		return nil, Unavailable(err.Error())
	}
	e.intake.Compute(e.Fleet, func(slot *share.Turn) {
		events, r = e.number(slot, mapped)
		if r == nil {
			r = e.admit(slot, events)
		}
	})
	return events, r
}

// loadOwners has the owners of the export's sessions read from the catalog. It blocks.
func (e *Export) loadOwners() error {
	var names []string
	if e.Fleet.HasOwners() {
		for _, session := range e.turn.keys {
			names = e.Fleet.Summaries.OwnersToLoad(names, session+aep.ReportedSuffix)
		}
	}
	if len(names) == 0 {
		return nil
	}
	loaded := make(chan error, 1)
	e.intake.store.LoadOwners(e.Fleet, names, func(err error) { loaded <- err })
	return <-loaded
}

// decode reads the body and drops it.
func (e *Export) decode(slot *share.Turn) *Refusal {
	body := e.join(slot)
	batch, err := otlp.Decode(e.Signal, e.Encoding, body, slot.Yield)
	if err != nil {
		return &Refusal{Status: 400, Reason: err.Error()}
	}
	events, spans := batch.Size()
	if !e.hold(int64(events)*exportEventBytes + int64(spans)*exportSpanBytes) {
		return e.intake.exportsFull()
	}
	e.batch = batch
	return nil
}

// mapBatch returns the export's events. It needs the traces' turn.
func (e *Export) mapBatch(slot *share.Turn, memory *otlp.Memory) ([]otlp.Event, *Refusal) {
	result := e.batch.Map(memory, slot.Yield)
	if most := e.MaxEvents; result.Mapped > most {
		return nil, &Refusal{Status: 413, Reason: fmt.Sprintf("the export has more than %d records about agents (AEP_MAX_BATCH); send smaller batches", most)}
	}
	e.intake.noteUse(e.Grant, e.Worker.Loop().Now(), e.Signal, result)
	e.counts = Counts{Mapped: int64(result.Mapped), Dropped: int64(result.Dropped), Rejected: int64(result.Rejected)}
	e.reason = result.Message
	return result.Events, nil
}

// join returns the body, and drops its pieces. bytes.Join cannot be preempted, so a
// garbage collection would stop every loop until it has copied a large body.
func (e *Export) join(slot *share.Turn) []byte {
	size := 0
	for _, piece := range e.pieces {
		size += len(piece)
	}
	body := make([]byte, 0, size)
	for i, piece := range e.pieces {
		body, e.pieces[i] = append(body, piece...), nil
		slot.Yield()
	}
	e.pieces = nil
	return body
}

type recordID struct{ session, id string }

// number leaves out the events whose ids are held or that the grant does not allow, and
// gives the others their seq (R1225, R1226). It needs the sessions' turn.
func (e *Export) number(slot *share.Turn, mapped []otlp.Event) ([]*aep.Event, *Refusal) {
	var (
		scanner   aep.Scanner
		text      []byte
		events    []*aep.Event
		forbidden *Refusal
		now       = e.Worker.Loop().Now().UnixMicro()
		highest   = map[string]int64{}
		numbered  = map[recordID]bool{}
		rejected  = map[recordID]bool{} // has all records that are not duplicates
	)
	for i := range mapped {
		slot.Yield()
		m := &mapped[i]
		name := m.Session + aep.ReportedSuffix
		key, record := recordID{name, m.ID}, recordID{name, cmp.Or(m.Cause, m.ID)} // a span's start is the cause of its end
		if numbered[key] || e.Fleet.HoldsReported(name, m.Source, m.ID) {
			continue
		}
		if m.Inherits && e.Fleet.HeldElsewhere(name, m.ID) {
			continue
		}
		if _, ok := highest[name]; !ok {
			highest[name] = e.Fleet.HighestSeq(name)
		}
		if !m.HasRecord() && highest[name] == 0 {
			continue // the session that it ends was deleted, or never allowed
		}
		seq, reason := max(now, highest[name]+1), ""
		text = m.AppendJSON(text[:0], name, seq)
		if ev, err := entry.ParseRecord(&scanner, &history.Record{Text: text}); err != nil {
			reason = "a record makes no valid event: " + err.Error()
		} else if reason = e.intake.hub.RightsRefusal(e.Grant, e.Fleet, ev); reason == "" {
			events = append(events, ev)
			numbered[key], highest[name] = true, seq
		} else if m.HasRecord() {
			forbidden = &Refusal{Status: 403, Reason: reason, Event: ev}
		}
		if m.HasRecord() {
			rejected[record] = rejected[record] || reason != ""
			e.reason = cmp.Or(e.reason, reason)
		}
	}
	e.counts.recount(rejected)
	if forbidden == nil {
		return events, nil
	}
	if len(events) == 0 && e.counts.Duplicate == 0 {
		return nil, forbidden
	}
	e.Dropped(forbidden)
	return events, nil
}

// recount divides the mapped records: those with an entry are rejected or stay mapped, and
// the others are duplicates.
func (c *Counts) recount(rejected map[recordID]bool) {
	c.Duplicate, c.Mapped = c.Mapped-int64(len(rejected)), 0
	for _, is := range rejected {
		if is {
			c.Rejected++
		} else {
			c.Mapped++
		}
	}
}

func (e *Export) admit(slot *share.Turn, events []*aep.Event) *Refusal {
	d := e.intake.hub.Admit(e.Grant, e.Fleet, e.Client, e.Worker.Loop().Now(), events...)
	if d.Failed == 0 {
		var scanner aep.Scanner
		for i, ev := range events {
			slot.Yield()
			events[i] = e.Fleet.Stamp(&scanner, e.Grant, ev)
		}
		return nil
	}
	r := &Refusal{Status: 403, Reason: d.Reason, RetryAfter: d.RetryAfter, Event: events[d.Line]}
	if d.Failed != hub.CheckRights {
		r.Status = 429
		e.intake.hub.CountDenial(d)
	}
	return r
}

// submit hands the result of prepare to the store. Loop only.
func (e *Export) submit(events []*aep.Event, r *Refusal) {
	switch {
	case r != nil:
		e.finish(r)
	case len(events) == 0:
		e.finish(nil)
	case e.intake.store.IsShut():
		e.finish(Unavailable("shutting down"))
	default:
		hub.CountPublished(e.Grant, events...)
		// As a socket's events, these do not time out: the turn must last until the
		// outcome is known.
		e.intake.store.Submit(store.Submission{Worker: e.Worker, Fleet: e.Fleet, Events: events, From: e, Sender: e.Grant, Pipelined: true})
	}
}

// OnStored implements store.Submitter.
func (e *Export) OnStored(ev *aep.Event, err error) {
	switch status := 503; {
	case err == nil && e.intake.store.IsShut() && !e.intake.store.Durable():
		e.finish(Unavailable("shutting down")) // streams may have missed the events
	case err == nil:
		e.finish(nil)
	default:
		if errors.Is(err, history.ErrTooLarge) {
			status = 413
		} else if errors.Is(err, store.ErrInternal) {
			status = 500
		}
		e.finish(&Refusal{Status: status, Reason: err.Error(), Event: ev})
	}
}

// finish releases what the export holds, counts it and answers. Loop only.
func (e *Export) finish(r *Refusal) {
	own := e.intake.of(e.Fleet)
	own.sessions.end(e.turn)
	if batch, traces := e.batch, e.traces; r == nil {
		go func() { // it takes too long for a loop
			defer own.traces.end(traces)
			defer e.Worker.Loop().Recover()
			batch.Remember()
		}()
	} else {
		own.traces.end(traces)
	}
	e.batch = nil
	e.release()
	if r == nil {
		e.intake.count(e.counts)
		e.Answer(nil, int(e.counts.Rejected), e.reason)
		return
	}
	if r.Status != 429 && r.Status != 503 { // else the records come again
		e.intake.hub.CountRefusal()
		e.intake.count(Counts{Rejected: e.counts.Rejected})
	}
	e.Answer(r, 0, "")
}
