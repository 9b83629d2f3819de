package summary

import (
	"cmp"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// loss is the latest place at which the history has lost events that no summary has.
type loss struct {
	at     Place
	millis int64
}

// NoteLoss records that the history has lost events before the storage location at, which was
// written at millis (Unix time). It is not known which sessions they belonged to, so any summary
// last written before at counts as incomplete. One goroutine at a time.
func (s *Set) NoteLoss(at Place, millis int64) {
	if at.Compare(s.loss.Load().at) < 0 { // a checkpoint knew of a later one
		return
	}
	s.loss.Store(&loss{at, max(millis, 1)})
	if !s.IsWatched() {
		return
	}
	for _, t := range s.all() {
		t.NoteAll()
	}
}

// NoteLoss is Set.NoteLoss for the events of one fleet.
func (t *Table) NoteLoss(at Place, millis int64) {
	if known := t.loss.Load(); known != nil && at.Compare(known.at) < 0 {
		return
	}
	t.loss.Store(&loss{at, max(millis, 1)})
	if t.set.IsWatched() {
		t.NoteAll()
	}
}

// HasLoss reports whether the table has a loss of its own.
func (t *Table) HasLoss() bool { return t.loss.Load() != nil }

// DescribeLoss reads or writes the table's own loss, for a checkpoint.
func (t *Table) DescribeLoss(c *fields.Codec) {
	lost := *cmp.Or(t.loss.Load(), new(loss))
	describePlace(c, &lost.at)
	fields.Number(c, &lost.millis)
	if c.Reading() {
		t.loss.Store(&lost)
	}
}

// ForgetLosses undoes NoteLoss, for the set and its tables.
func (s *Set) ForgetLosses() {
	s.loss.Store(new(loss))
	for _, t := range s.all() {
		t.loss.Store(nil)
	}
}

// latestLoss combines the table's loss with that of all fleets.
func (t *Table) latestLoss() loss {
	lost := *t.set.loss.Load()
	if own := t.loss.Load(); own != nil {
		lost.millis = max(lost.millis, own.millis)
		if lost.at.Compare(own.at) < 0 {
			lost.at = own.at
		}
	}
	return lost
}

// isIncomplete reports whether the summary may lack events, because the relay has lost
// them or an earlier summary (R1607).
func (t *Table) isIncomplete(m *summary) bool {
	return m.suspect || m.written.Compare(t.latestLoss().at) < 0
}

// suspectsLocked reports whether the summary m may lack events that came before ev. An existing
// summary may if it was already flagged, or if the history lost events after its last write, unless
// ev has the very next sequence number (which proves nothing for an OpenTelemetry session). A new
// summary may if ev is not the start of its session, and events or summaries were lost recently.
// Call it before ev is added.
func (t *Table) suspectsLocked(m *summary, ev *aep.Event, millis int64) bool {
	lost := t.latestLoss()
	if m.events > 0 {
		if m.suspect || m.written.Compare(lost.at) >= 0 {
			return m.suspect
		}
		return m.origin.reports || PositionOf(ev) != m.highest().Next()
	}
	lostMillis := max(lost.millis, t.forgottenMillis)
	if lostMillis == 0 || isBeginning(ev) {
		return false
	}
	// After a loss, a session that first appears in mid-stream is suspected of lacking events. That
	// ends after the history's maximum age, when a lost summary would have expired anyway. Most
	// OpenTelemetry sessions send no start event and would all be suspected, so for them it ends
	// after silentRowFor at the latest.
	doubt := t.set.maxAgeMillis.Load()
	if m.origin.reports && (doubt == 0 || doubt > silentRowFor.Milliseconds()) {
		doubt = silentRowFor.Milliseconds()
	}
	return doubt == 0 || millis-lostMillis < doubt
}

// isBeginning reports whether no event of its session precedes ev.
func isBeginning(ev *aep.Event) bool {
	at := PositionOf(ev)
	if at == (stream.Sequence{}) {
		return true
	}
	if ev.Type() != "session.started" || (at.Seq > 1 && !OriginOf(ev.Session()).reports) {
		return false
	}
	trigger := ev.DataString("trigger")
	return trigger != "resume" && trigger != "compact"
}

// clearIncomplete clears the flag that says that a summary may lack events, if ev shows that none
// is missing. The summary must have every sequence number from the session's start to its highest,
// all in one epoch, and either ev is the highest or the session has ended. An OpenTelemetry session
// keeps the flag. Call it after ev is added.
func (m *summary) clearIncomplete(ev *aep.Event, latest bool) {
	if PositionOf(ev) == m.seen[0].from {
		m.began = isBeginning(ev)
	}
	if !m.suspect || m.origin.reports || !m.began || (!latest && !m.hasEnded()) {
		return
	}
	from, to := m.seen[0].from, m.highest()
	m.suspect = from.Epoch != to.Epoch || to.Seq-from.Seq+1 != int64(m.events)
}
