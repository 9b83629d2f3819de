package otlpintake

import (
	"cmp"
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
	// Dropped is called, on any goroutine, if the grant forbids some of the events and the
	// export is accepted without them.
	Dropped func(*Refusal)
}

// Export is one export on its way into the store.
type Export struct {
	// Immutable after construction.
	Origin
	intake *Intake

	// Owned by the loop, but by its goroutine while that runs, and then by its group.
	pieces  [][]byte
	held    int64 // of the budget for exports
	batch   *otlp.Batch
	traces  *turn        // from mapping until the batch is remembered
	turn    *turn        // of its sessions
	mapped  []otlp.Event // until they are numbered
	events  []*aep.Event // from admission until they are submitted
	refusal *Refusal     // of this export alone, within its group
	counts  Counts
	reason  string // why the first record was rejected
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

// Start begins to store the export once its body is complete, or returns why it cannot. bytes
// is what the body is charged in the memory budget for exports. Loop only.
func (e *Export) Start(bytes int64) *Refusal {
	if !e.hold(bytes) {
		return e.intake.exportsFull()
	}
	go e.run()
	return nil
}

// run prepares the export's events on a goroutine of its own, and then passes them to the event
// loop, which submits them to the store. While it waits for earlier exports of the same
// sessions, one of them may add this export to its own commit, and then finishes the work
// instead.
func (e *Export) run() {
	g := &group{exports: []*Export{e}}
	g.failure = &Refusal{Status: 500, Reason: store.ErrInternal.Error()} // after a panic
	taken := false
	defer func() {
		if !taken {
			e.Worker.OnLoop(g.submit)
		}
	}()
	defer e.Worker.Loop().Recover()
	if r := e.prepare(); r != nil || len(e.mapped) == 0 {
		g.failure = r
		return
	}
	sessions := make([]string, len(e.mapped))
	for i := range e.mapped {
		sessions[i] = e.mapped[i].Session
	}
	e.turn = &turn{export: e}
	taken = e.intake.of(e.Fleet).sessions.await(e.turn, sessions)
	if !taken {
		g.failure = g.prepare()
	}
}

// prepare decodes and maps the export. It blocks.
func (e *Export) prepare() (r *Refusal) {
	e.decoders().Do(e.Fleet.Name, func(slot *share.Turn) { r = e.decode(slot) })
	if r != nil {
		return r
	}
	own := e.intake.of(e.Fleet)
	e.traces = &turn{export: e}
	own.traces.await(e.traces, e.batch.Traces())
	e.intake.Compute(e.Fleet, func(slot *share.Turn) { e.mapped, r = e.mapBatch(slot, &own.memory) })
	return r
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

// mapBatch converts the decoded records to AEP events. The caller must hold the turn for the
// export's traces.
func (e *Export) mapBatch(slot *share.Turn, memory *otlp.Memory) ([]otlp.Event, *Refusal) {
	result := e.batch.Map(memory, slot.Yield)
	if most := e.MaxEvents; result.Mapped > most {
		return nil, &Refusal{Status: 413, Reason: fmt.Sprintf("the export has more than %d records about agents (AEP_MAX_BATCH); send smaller batches", most)}
	}
	e.intake.noteUse(e.Fleet, e.Grant, e.Worker.Loop().Now(), e.Signal, result)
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

// numbering has the sequence numbers and ids of events that are numbered but not stored yet,
// and so are unknown to their fleet.
type numbering struct {
	highest map[string]int64 // seq, by session
	ids     map[recordID]bool
}

// number assigns a seq to each event (R1225, R1226). It leaves out duplicates, whose ids the
// fleet already has, and events that the client may not publish. The caller must hold the lock
// on the export's sessions (e.turn). earlier has the numbers and ids of the preceding exports
// that will be stored in the same commit.
func (e *Export) number(slot *share.Turn, earlier numbering) ([]*aep.Event, numbering, *Refusal) {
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
	for i := range e.mapped {
		slot.Yield()
		m := &e.mapped[i]
		name := m.Session + aep.ReportedSuffix
		key, record := recordID{name, m.ID}, recordID{name, cmp.Or(m.Cause, m.ID)} // a span's start is the cause of its end
		if numbered[key] || earlier.ids[key] || e.Fleet.HoldsReported(name, m.Source, m.ID) {
			continue
		}
		if m.Inherits && e.Fleet.HeldElsewhere(name, m.ID) {
			continue
		}
		if _, ok := highest[name]; !ok {
			highest[name] = max(e.Fleet.HighestSeq(name), earlier.highest[name])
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
	own := numbering{highest: highest, ids: numbered}
	if forbidden == nil {
		return events, own, nil
	}
	if len(events) == 0 && e.counts.Duplicate == 0 {
		return nil, numbering{}, forbidden
	}
	e.Dropped(forbidden)
	return events, own, nil
}

// recount splits c.Mapped, the number of OTLP records that were converted to events, into
// accepted (still called Mapped), rejected and duplicate records. rejected has an entry for
// each record that is not a duplicate, which is true if the record was rejected.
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
	e.mapped = nil
	e.events = nil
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
