package entry

import (
	"math"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Prepared is an event that is about to be stored in the history, together with its log entry
// and dedupe key. These are built in advance because any event loop can do that work in
// parallel, whereas a single goroutine inserts the events into memory once they are stored. It
// travels in history.Record.Parsed.
type Prepared struct {
	event *aep.Event
	fleet FleetKey
	key   session.Key
	entry *stream.Entry // nil once it is taken
}

// Prepare returns the Prepared of one of the fleet's events.
func (k FleetKey) Prepare(ev *aep.Event) Prepared {
	p := new(packed[storedEvent])
	p.event.logged = logged(*ev)
	p.event.key = k
	e := initEntry(&p.entry, &p.event, ev, storedEventBytes)
	return Prepared{event: EventOf(e), fleet: k, key: DedupeKey(ev), entry: e}
}

// StoredEntry returns a new entry for a record of the history, and its DedupeKey. ev is the
// record's event.
func (k FleetKey) StoredEntry(ev *aep.Event, r *history.Record) (*stream.Entry, session.Key) {
	p, ok := r.Parsed.(*Prepared)
	if !ok || p.entry == nil || p.fleet != k { // the name may have a new fleet since an erasure
		own := k.Prepare(ev)
		p = &own
	}
	e := p.entry
	p.entry = nil
	e.Event.(*storedEvent).place(r.After, r.Waited)
	return e, p.key
}

// CopyStored returns a copy of a result of StoredEntry, with a text of its own. The entry must not
// be in the log yet.
func CopyStored(e *stream.Entry) *stream.Entry {
	ev := EventOf(e).DeepClone()
	p := &packed[storedEvent]{event: *e.Event.(*storedEvent)}
	p.event.logged = logged(*ev)
	return initEntry(&p.entry, &p.event, ev, storedEventBytes)
}

func (e *storedEvent) place(after history.Cursor, waited time.Duration) {
	e.batch = after.Batch
	e.index = after.Index
	e.millis = after.Time
	e.check = after.Check
	e.log = after.Log
	e.kind = after.Kind
	e.whole = after.Whole
	e.waitedMillis = uint16(min((waited + time.Millisecond - 1).Milliseconds(), math.MaxUint16))
}
