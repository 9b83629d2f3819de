package summary

import (
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Origin says where a session's events come from. Usually an agent publishes and numbers them.
// A session that "only reports" is made from OpenTelemetry exports instead: the relay numbers
// its events, and it takes no commands (R1240). The methods name each difference that matters
// outside this package.
type Origin struct{ reports bool }

func OriginOf(session string) Origin { return Origin{aep.OnlyReports(session)} }

// SkipsSeq reports whether the session's seq comes from the relay's clock. A gap between two
// numbers then means no loss, and there is no agent to ask for a resend.
func (o Origin) SkipsSeq() bool { return o.reports }

// CountsByID reports whether a resend is recognized by the event's id instead of its position
// (R1242).
func (o Origin) CountsByID() bool { return o.reports }

// TakesCommands reports whether commands can be sent to an agent that claims the session.
func (o Origin) TakesCommands() bool { return !o.reports }

const (
	// reportsFor is how long an OpenTelemetry session counts as alive after an event. It has no
	// heartbeat, and never says that it has ended (R1244).
	reportsFor = 10 * time.Minute
	// spanSlack is how far a span may seem to outlast its parent. Some exporters read
	// the wall clock for each span, to the millisecond.
	spanSlack = 100 * time.Millisecond
)

// occurrenceOf returns the key by which a session's activity orders an event. Normally that is
// the event's position. OpenTelemetry spans are numbered when they end, which is not the order
// in which things happened. So for those sessions, the event's time in microseconds replaces
// the epoch (R1243).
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

// worksOn reports whether an OpenTelemetry session is still working: it has an event after the end
// of its last run. Such an event belongs to a run in progress, which is not visible yet because a
// run's span is exported only when it ends. a.work must not be nil.
func (a *activity) worksOn() bool {
	return a.origin.reports && a.latest.Epoch-a.work.runEnded.Epoch > spanSlack.Microseconds()
}

// seeReport counts an event of an OpenTelemetry session, and reports whether it is a resend. Other
// sessions detect resends by sequence position, but here two nodes may give different events the
// same position. So the caller passes known, which says that the event's id was seen before
// (R1242). m.seen is kept as a single range, from the lowest position to the highest.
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

// hasFallenSilent reports whether an OpenTelemetry session has had no event for reportsFor.
func (m *summary) hasFallenSilent(now int64) bool {
	return now-m.millis >= reportsFor.Milliseconds() && m.origin.reports
}

// heard reports whether a session's source seems alive: it has lately sent any event or heartbeat
// (R1102). For a session made from OpenTelemetry exports, only that session's own events count
// (R1244).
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

// BeganBefore reports whether a session made from OpenTelemetry exports has had an event before the
// position at (epoch and seq). Its seq comes from a clock, so a reader cannot tell from the numbers
// whether earlier events exist (R1241). The result is false for other sessions, and if the filter
// does not match all of the session's events.
func (t *Table) BeganBefore(name string, filter *aep.Filter, at stream.Sequence) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	return m != nil && m.origin.reports && filter.MatchCommon(name, m.common) && m.seen[0].from.Less(at)
}
