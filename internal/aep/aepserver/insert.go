package aepserver

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// insert appends a new entry of fleet f to the log and, if it is an ordinary event,
// atomically to its session's buffer (R141 to R144). key is its entry.DedupeKey, and
// millis when it was stored. The caller has made room in the log. Any goroutine.
func (h *fleetHub) insert(f *fleet, e *stream.Entry, key session.Key, millis int64) {
	ev := entry.EventOf(e)
	switch ev.Class() {
	case aep.ClassOrdinary:
		h.summarize(f, e, ev, millis)
		f.ids.add(e.Session, ev.ID())
		h.noteOutcome(f, ev, f.buffers.Insert(e, key))
	case aep.ClassLiveness:
		f.summaries.Hear(ev, millis)
		h.Events.Append(e)
	default:
		h.Events.Append(e)
	}
}

// summarize adds a new entry to its session's summary. It precedes the entry's
// append, so the summaries have all that is before a cursor, and a deletion that
// removes the entry from its buffer finds it here too.
func (h *fleetHub) summarize(f *fleet, e *stream.Entry, ev *aep.Event, millis int64) {
	f.summaries.Add(summary.Write{
		Event:   ev,
		Stored:  summary.PlaceOf(entry.PlaceAfter(e)),
		Pos:     h.Events.Next(),
		Millis:  millis,
		KnownID: summary.OriginOf(e.Session).CountsByID() && f.holdsReported(e.Session, ev.Source(), ev.ID()),
	})
}

// dropSession removes a session from f's buffers and summaries and from the live
// window, the copies of its commands included. It reads the whole window, so call
// it off the loops.
func (h *fleetHub) dropSession(f *fleet, name string) {
	before := f.buffers.Delete(name)
	f.summaries.Delete(name)
	f.ids.delete(name)
	h.Events.Withdraw(before, func(e *stream.Entry) bool {
		if e.Session != name {
			return false
		}
		_, key := entry.Unwrap(e.Event)
		return key == f.key
	})
}

// dropSessions is dropSession for every session of every fleet.
func (h *fleetHub) dropSessions() {
	for _, f := range h.all() {
		f.buffers.Clear()
		f.ids.clear()
		f.summaries.Clear()
	}
	h.Events.Withdraw(h.Events.Next(), func(*stream.Entry) bool { return true })
}
