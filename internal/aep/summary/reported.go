package summary

import (
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Origin says who numbers a session's events: its agent, or the relay, for a session
// that only reports through OpenTelemetry (R1240). Its methods name all that follows
// from that outside this package.
type Origin struct{ reports bool }

func OriginOf(session string) Origin { return Origin{aep.OnlyReports(session)} }

// SkipsSeq reports whether seq is a clock, so that a skip is no loss, and no agent resends.
func (o Origin) SkipsSeq() bool { return o.reports }

// CountsByID reports whether an event's id tells a resend, and not its position (R1242).
func (o Origin) CountsByID() bool { return o.reports }

// TakesCommands reports whether a claim on the session can be steered.
func (o Origin) TakesCommands() bool { return !o.reports }

const (
	// reportsFor is how long such a session counts as heard from. It has no
	// heartbeat, and never says that it has ended (R1244).
	reportsFor = 10 * time.Minute
	// spanSlack is how far a span may seem to outlast its parent. Some exporters read
	// the wall clock for each span, to the millisecond.
	spanSlack = 100 * time.Millisecond
)

// occurrenceOf orders a session's events for its activity. Spans are numbered when
// they end, so in a session that only reports the time in microseconds takes the
// epoch's place (R1243).
func (a *activity) occurrenceOf(ev *aep.Event) stream.Sequence {
	at := PositionOf(ev)
	if !a.origin.reports {
		return at
	}
	at.Epoch = at.Seq // the relay's clock
	if t, ok := ev.Time(); ok {
		at.Epoch = max(t.UnixMicro(), 0)
	}
	return at
}

// worksOn reports whether a session that only reports has an event after its last
// run. That belongs to a run whose span has not come yet. a.work is not nil.
func (a *activity) worksOn() bool {
	return a.origin.reports && a.latest.Epoch-a.work.runEnded.Epoch > spanSlack.Microseconds()
}

// seeReport is see for a session that only reports, which has one range. Two nodes may
// give two records the same position, so known, which goes by id, tells a resend
// (R1242).
func (m *summary) seeReport(at stream.Sequence, known bool) (seen bool) {
	if len(m.seen) == 0 {
		m.seen, known = []seenRange{{at, at}}, false // its id may have outlasted a summary
	}
	raise(&m.seen[0].to, at)
	if at.Less(m.seen[0].from) {
		m.seen[0].from = at
	}
	if !known {
		m.events++
	}
	return known
}

// lapsed reports whether a session only reports, and has been silent for too long.
func (m *summary) hasFallenSilent(now int64) bool {
	return now-m.millis >= reportsFor.Milliseconds() && m.origin.reports
}

// heard reports whether a session's source seems alive: it has lately sent any event or
// heartbeat (R1102). For a session that only reports, only its own events count (R1244).
func (m *summary) heard(now int64) bool {
	if m.origin.reports { // its source may be that of many others
		return !m.hasFallenSilent(now)
	}
	return m.emitter.heard(now)
}

// stateAt returns the state at a time, and since when the session has it.
func (m *summary) stateAt(now int64) (state string, since int64) {
	if state = m.state(); state == "active" && m.hasFallenSilent(now) {
		return "idle", m.millis + reportsFor.Milliseconds()
	}
	return state, m.since
}

// contentAt returns all of a row's content but the claim.
func (m *summary) contentAt(now int64) content {
	c := m.content()
	state, since := m.stateAt(now)
	c.agent = m.agent
	c.state = state
	c.since = since / 1000
	c.heard = m.heard(now)
	if m.hasFallenSilent(now) {
		c.run, c.tool = "", ""
	}
	return c
}

// BeganBefore reports whether a session only reports, and has had an event below a
// position. Its seq cannot show that (R1241). The condition of Description applies.
func (t *Table) BeganBefore(name string, filter *aep.Filter, at stream.Sequence) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	return m != nil && m.origin.reports && filter.MatchCommon(name, m.common) && m.seen[0].from.Less(at)
}
