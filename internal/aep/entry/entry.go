package entry

import (
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
)

// OverheadBytes is the overhead per event: the stream.Entry and its slot.
const OverheadBytes = 128

// packed is an entry and its event in one allocation. Together with the event's text, a buffered
// event is then two objects. Each garbage collection visits them all, and full replay buffers
// hold millions.
type packed[E any] struct {
	entry stream.Entry
	event E
}

// initEntry fills and returns a zero entry. content holds a copy of ev, and takes extraBytes more.
func initEntry(e *stream.Entry, content stream.Event, ev *aep.Event, extraBytes int) *stream.Entry {
	e.Init(content, ev.Frame())
	e.Session = ev.Session()
	if seq, ok := ev.Seq(); ok {
		e.Sequence, e.Sequenced = stream.Sequence{Epoch: ev.Epoch(), Seq: seq}, true
	}
	e.Droppable = ev.Severity() <= aep.SeverityInfo
	e.Urgent, e.Awaited = ev.Urgent(), ev.Awaited()
	e.SizeBytes = int32(min(ev.SizeBytes()+OverheadBytes+extraBytes, 1<<31-1))
	return e
}

// FleetKey identifies a fleet in log entries and in the index of filters. It is a single
// pointer, so an entry can find its fleet's name without storing it, and comparing two keys
// reads no other memory. The zero value is the default fleet's key.
type FleetKey struct{ fleet *keyedFleet }

// keyedFleet is immutable.
type keyedFleet struct {
	name string
	mask uint64 // for the keys of the index
}

// NewFleetKey returns the key of a hub's fleet number n. The default fleet has the
// number 0. Call it once for each fleet.
func NewFleetKey(n int, name string) FleetKey {
	if n == 0 {
		return FleetKey{}
	}
	// The factor spreads the numbers over all bits. It is odd, so masks are distinct.
	return FleetKey{&keyedFleet{name, uint64(n) * 0x9e3779b97f4a7c15}}
}

// Name returns the fleet's name.
func (k FleetKey) Name() string {
	if k.isDefault() {
		return auth.DefaultFleet
	}
	return k.fleet.name
}

func (k FleetKey) isDefault() bool { return k.fleet == nil }

// fleetEvent wraps an event with its fleet's key. Events of the default fleet are not wrapped,
// so that a relay without fleets does no extra work.
type fleetEvent struct {
	logged
	key FleetKey
}

// storedEvent is an event of any fleet on a relay with a history.
type storedEvent struct {
	fleetEvent

	// The fields of the event's history.Cursor. They are stored separately so that
	// waitedMillis can use the bytes that the struct would waste on padding.
	batch             uint64
	millis            int64
	index, check, log uint32
	kind              history.CursorKind
	whole             bool

	waitedMillis uint16
}

func (e *storedEvent) after() history.Cursor {
	return history.Cursor{Batch: e.batch, Time: e.millis, Index: e.index, Check: e.check, Log: e.log, Kind: e.kind, Whole: e.whole}
}

// Waited implements stream.LateEvent.
func (e *storedEvent) Waited() time.Duration { return time.Duration(e.waitedMillis) * time.Millisecond }

// What a fleetEvent and a storedEvent add to an event, with the allocator's rounding.
const (
	fleetEventBytes  = 16
	storedEventBytes = 48
)

// Entry returns a new entry for an event of the fleet.
func (k FleetKey) Entry(ev *aep.Event) *stream.Entry {
	if !k.isDefault() {
		p := &packed[fleetEvent]{event: fleetEvent{logged(*ev), k}}
		return initEntry(&p.entry, &p.event, ev, fleetEventBytes)
	}
	p := &packed[logged]{event: logged(*ev)}
	return initEntry(&p.entry, &p.event, ev, 0)
}

// AppendKeys implements stream.Event. It appends the hashes by which subscribers' filters look
// up the event. Outside the default fleet (tenant), each is appended twice: unchanged, for
// subscribers of all fleets, and XORed with a mask that identifies the fleet, for subscribers
// of this fleet. The mask itself is then appended too.
func (e *fleetEvent) AppendKeys(dst []uint64) []uint64 {
	start := len(dst)
	dst = e.logged.AppendKeys(dst)
	if e.key.isDefault() {
		return dst
	}
	mask := e.key.fleet.mask
	for _, key := range dst[start:] {
		dst = append(dst, key^mask)
	}
	return append(dst, mask)
}

// Unwrap returns the AEP event in a log entry, and its fleet. The event is nil if the entry is
// a [Row]. It is a part of the entry, so whoever keeps it for longer must keep an
// [aep.Event.Clone] instead.
func Unwrap(e stream.Event) (*aep.Event, FleetKey) {
	if l, ok := e.(*logged); ok {
		return (*aep.Event)(l), FleetKey{}
	}
	if s, ok := e.(*storedEvent); ok {
		return (*aep.Event)(&s.logged), s.key
	}
	if f, ok := e.(*fleetEvent); ok {
		return (*aep.Event)(&f.logged), f.key
	}
	return nil, FleetKey{}
}

// EventOf returns the event that [Unwrap] finds in e.
func EventOf(e *stream.Entry) *aep.Event {
	ev, _ := Unwrap(e.Event)
	return ev
}

// IsStored reports whether e is an event that replays include. Live-only events, such as
// heartbeats (R805), and rows are not.
func IsStored(e *stream.Entry) bool {
	ev := EventOf(e)
	return ev != nil && ev.Class() == aep.ClassOrdinary
}

func ParseRecord(sc *aep.Scanner, r *history.Record) (*aep.Event, error) {
	switch parsed := r.Parsed.(type) {
	case *aep.Event:
		return parsed, nil
	case *Prepared:
		return parsed.event, nil
	}
	if err := sc.Scan(r.Text); err != nil {
		return nil, err
	}
	return sc.Event()
}

// Row is the content of an entry of the in-memory log that announces a change of the session
// list. It is not an event and is not stored in the history on disk, but it borrows the history
// cursor of the event before it, so that the log stays sorted by cursor.
type Row interface {
	// After returns the cursor of the last event before the row, if there is a history.
	After() history.Cursor
	// Follow sets that cursor. Call it before the entry is appended.
	Follow(history.Cursor)
}

// PlaceAfter returns the history cursor that follows an entry, or zero if there is no history.
func PlaceAfter(e *stream.Entry) history.Cursor {
	switch content := e.Event.(type) {
	case *storedEvent:
		return content.after()
	case Row:
		return content.After()
	}
	return history.Cursor{}
}
