package hub

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// Insert appends a new entry of fleet f to the in-memory log and, if it is an ordinary event
// (one that replays include), atomically to its session's buffer (R141 to R144). key is the
// event's entry.DedupeKey, and millis is when it was stored. stamp says whether the relay wrote
// the session's owner and holder into the event when it was admitted. The caller has reserved
// room in the log. Any goroutine.
func (h *Hub) Insert(f *Fleet, e *stream.Entry, key session.Key, millis int64, stamp history.Stamp) {
	ev := entry.EventOf(e)
	switch ev.Class() {
	case aep.ClassOrdinary:
		added := h.summarize(f, e, ev, millis, stamp)
		f.IDs.Add(e.Session, ev.ID())
		outcome := f.Buffers.Put(e, key, millis)
		h.noteOutcome(f, ev, outcome)
		if added.Ended {
			h.checkRerun(f, e, outcome, added.EndedMillis)
		}
	case aep.ClassLiveness:
		f.Summaries.Hear(ev, millis)
		h.Events.Append(e)
	default:
		h.Events.Append(e)
	}
}

// summarize adds a new entry to its session's summary. It must run before the entry is appended
// to the in-memory log and the session's buffer, for two reasons. The summaries then include
// every event before any cursor that a client can get. And a concurrent deletion that removes
// the entry from its buffer also removes it from the summary.
func (h *Hub) summarize(f *Fleet, e *stream.Entry, ev *aep.Event, millis int64, stamp history.Stamp) summary.Added {
	w := summary.Write{
		Event:  ev,
		Stored: summary.PlaceOf(entry.PlaceAfter(e)),
		Pos:    h.Events.Next(),
		Millis: millis,
		// The relay assigns sequence numbers to events from OpenTelemetry itself, so a resent
		// one gets a new number. Only its id shows that it has been counted already.
		KnownID: summary.OriginOf(e.Session).CountsByID() && f.HoldsReported(e.Session, ev.Source(), ev.ID()),
		Stamp:   stamp,
	}
	added := f.Summaries.Add(w)
	f.Spend(w, added)
	if added.Repeats {
		h.checkRepeatedQuestion(f, ev, added.Open)
	}
	if added.Began && h.OnBegin != nil {
		h.OnBegin(f, e.Session)
	}
	switch ev.Type() {
	case "attention.requested", "run.finished", "run.failed":
		// These events may send a push notification. A resent event must not send another, and
		// neither must a second event with the id of an open question.
		if tell := h.OnNews.Load(); tell != nil && added.IsNew && !added.WasOpen {
			(*tell)(f, ev.Clone(), millis)
		}
	}
	return added
}

// Spend adds an event's token usage and cost, as its summary has worked them out, to the
// fleet's totals.
func (f *Fleet) Spend(w summary.Write, added summary.Added) {
	if added.Usage != nil {
		f.Usage.Add(usage.TimedPlace{Batch: w.Stored.Batch, Index: w.Stored.Index, Millis: w.Millis}, added.Usage)
	}
}

// NewsFunc is called for each new question from an agent to a person, and each agent run that
// has finished or failed, once the session's summary has the event. It drives push
// notifications. millis is when the event was stored. It can run on an event loop, so it must
// not block. It may keep ev.
type NewsFunc func(f *Fleet, ev *aep.Event, millis int64)

// DropSession is [Deletions.Add] and [Deletions.Withdraw] for one session.
func (h *Hub) DropSession(f *Fleet, name string, marker summary.Place) {
	d := Deletions{}
	d.Add(f, name, marker)
	d.Withdraw(h.Events)
}

// Deletions lets sessions that are deleted together share one scan of the in-memory log. It has
// the position before which each one's entries go.
type Deletions map[deletedSession]stream.Pos

type deletedSession struct {
	fleet entry.FleetKey
	name  string
}

// Add removes a session from f's buffers and summaries. marker is the position of the deletion
// marker in the stored history, or zero without a history.
func (d Deletions) Add(f *Fleet, name string, marker summary.Place) {
	d[deletedSession{f.Key, name}] = f.Buffers.Delete(name)
	f.Summaries.Delete(name, marker)
	f.IDs.Delete(name)
}

// Withdraw hides the sessions' entries, including the audit copies of their commands. It scans
// the whole log, so do not call it on an event loop.
func (d Deletions) Withdraw(log *stream.Log) {
	if len(d) == 0 {
		return
	}
	log.Withdraw(log.Next(), func(e *stream.Entry) bool {
		_, key := entry.Unwrap(e.Event)
		return e.Pos() < d[deletedSession{key, e.Session}]
	})
}

// DropSessions is DropSession for every session of every fleet.
func (h *Hub) DropSessions() {
	for _, f := range h.All() {
		f.dropSessions()
	}
	h.resetRemains()
	h.Events.Withdraw(h.Events.Next(), func(*stream.Entry) bool { return true })
}

func (f *Fleet) dropSessions() {
	f.Buffers.Clear()
	f.IDs.clear()
	f.Summaries.Clear()
	f.firstStored.Store(0)
}
