package store

import (
	"sync/atomic"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Reader is a subscription that starts at a cursor (R830). It implements fanout.Archive: it
// supplies older events, from the history or the session buffers, until its cursor reaches the
// in-memory log and live delivery can take over. Owned by its loop.
type Reader struct {
	// Immutable after construction.
	fanout.Cursor
	s       *Store
	w       *Worker
	peer    *serve.Peer
	fleet   *hub.Fleet  // for which its pages count
	grant   *auth.Grant // as it was when it subscribed
	filter  *aep.Filter // narrowed to the grant, as is ceiling
	ceiling aep.Ceiling
	wire    int

	// Set before subscribing, and immutable then.
	End       history.Cursor // of a finite replay; otherwise zero
	ShowFleet bool           // as in the subscription's form

	// Owned by the loop.
	at      history.Cursor // while it reads the past: Next has returned all events up to here
	checked bool           // at is known to be a place in this log
	first   []byte         // a frame to send before all else
	past    past           // nil unless it reads the past
	held    int            // how much it has added to Store.pageBytes

	// Atomic.
	closed atomic.Bool // its jobs need not run
	// readMillis is how far the background reads of the history have got: the storage time of
	// the event that they have reached, or 0. It shows the reader's progress while its next
	// page of events is still being filled.
	readMillis atomic.Int64
}

// past reads the events that are older than the in-memory log, and advances its Reader's
// cursor. Loop only.
type past interface {
	// next returns the next step for the fan-out. If exhausted is true instead, everything
	// that was fetched has been returned. The reader's cursor is then up to date, and the
	// reader may try to continue in the in-memory log.
	next(*Reader) (step fanout.Step, exhausted bool)
	// more fetches further events. It is called when next is exhausted and the in-memory log
	// does not reach back to the reader's cursor.
	more(*Reader)
}

// NewReader returns a reader for a subscription. from is zero if the client's
// cursor is unreadable.
func (s *Store) NewReader(p *serve.Peer, w *Worker, f *hub.Fleet, g *auth.Grant, filter *aep.Filter, ceiling aep.Ceiling, wire int, from history.Cursor) *Reader {
	r := &Reader{s: s, w: w, peer: p, fleet: f, grant: g, filter: filter, ceiling: ceiling, wire: wire, at: from}
	r.Archive, r.Framer = r, cursorFramer{s}
	if from.Kind == 0 {
		r.at = s.Head()
		r.first = r.gap(nil, history.Unreadable, r.at)
	} else if wire == entry.WireSocket {
		r.first = entry.AppendCursor(nil, wire, from)
	}
	if wire == entry.WireSocket {
		r.Trailer = entry.FormWithTrailer
	}
	return r
}

// gap appends a gap notice and counts it. Any goroutine.
func (r *Reader) gap(dst []byte, why history.Gap, next history.Cursor) []byte {
	r.s.cursorGaps.Add(1)
	return entry.AppendGap(dst, r.wire, why, next)
}

// Next implements fanout.Archive.
func (r *Reader) Next() fanout.Step {
	if frame := r.first; frame != nil {
		r.first = nil
		return fanout.Step{Frame: frame, Notice: true}
	}
	if r.past != nil {
		if step, exhausted := r.past.next(r); !exhausted {
			return step
		}
	}
	if r.checked && r.endsAt(r.at) {
		return fanout.Step{Live: r.s.hub.Events.Next()} // beyond the replay's end
	}
	if p := r.s.locate(r.grant, r.at, r.checked); p != 0 {
		r.past = nil
		r.hold(0)
		return fanout.Step{Live: p}
	}
	if r.past == nil {
		r.past = r.s.past(r)
	}
	r.past.more(r)
	return fanout.Step{}
}

// endsAt reports whether a finite replay is complete at a valid place. Any goroutine.
func (r *Reader) endsAt(at history.Cursor) bool {
	return r.End.Kind != 0 && at.Kind != history.AtTime && !at.Before(r.End)
}

// Reopen implements fanout.Archive.
func (r *Reader) Reopen(e *stream.Entry, undelivered bool) {
	r.checked = true
	r.at = r.placeAt(e)
	if undelivered && (entry.IsStored(e) || r.at.Kind == history.InMemory) {
		r.at = r.at.Back()
	}
}

// placeAt returns the cursor that follows e. If e is nil, it returns the cursor at which
// reading the past stopped.
func (r *Reader) placeAt(e *stream.Entry) history.Cursor {
	if e == nil {
		return r.at
	}
	at := r.s.CursorOf(e)
	if entry.EventOf(e) == nil && at.Before(r.at) { // a row has the place of an earlier event
		return r.at
	}
	return at
}

// Keeps implements fanout.Archive.
func (*Reader) Keeps(e *stream.Entry) bool { return entry.IsStored(e) }

// SendPlace sends the client its current cursor. A client with a narrow filter gets few events,
// so without this its cursor would grow old and could fall outside the history's retention. r
// may be nil.
func (r *Reader) SendPlace() {
	if r == nil {
		return
	}
	if e, ok := r.peer.Member().Passed(); ok {
		r.peer.Send(entry.AppendCursor(nil, r.wire, r.placeAt(e)))
	}
}

// Close cancels the reader's job. r may be nil.
func (r *Reader) Close() {
	if r != nil {
		r.closed.Store(true)
		r.hold(0)
	}
}

// hold accounts for the memory of the reader's page.
func (r *Reader) hold(bytes int) {
	r.countPageBytes(bytes - r.held)
	r.held = bytes
}

// cursorFramer implements stream.Framer for the forms that carry a cursor.
type cursorFramer struct{ s *Store }

// AppendFrame implements stream.Framer.
func (c cursorFramer) AppendFrame(dst []byte, e *stream.Entry, f stream.Form, base []byte) []byte {
	at := c.s.CursorOf(e)
	if f == entry.FormTrailer {
		return entry.AppendCursor(dst, entry.WireSocket, at)
	}
	if !entry.IsStored(e) {
		at = history.Cursor{}
	}
	return entry.AppendCursorEvent(dst, int(f%entry.Wires), entry.SocketText(base), at)
}
