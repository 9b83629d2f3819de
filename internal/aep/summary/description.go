package summary

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Limits of one session in the list, so that no publisher can make a page large (R60).
const (
	maxListedQuestions  = 10
	maxListedEventBytes = 16 << 10
	maxListedAgentBytes = 1024
)

// sessionState is what follows from a session's events.
type sessionState struct {
	activity
	facts
	ledger *ledger // nil until an event reports usage, or names a run's model
	model  string  // the last that the session has named, for usage that names none
}

// add applies an event. seen says that an earlier event had the same position, and latest that
// all earlier events had a lower one.
func (st *sessionState) add(ev *aep.Event, seen, latest bool) {
	if st.started == 0 && st.latest == BeforeAll {
		st.started = secondsOf(ev)
	}
	if !seen { // before the question opens, so that its own names do not mark it as renamed
		st.learnNames(ev, latest)
	}
	st.activity.add(ev, seen)
}

func (st *sessionState) bytes() int {
	return st.activity.bytes() + st.facts.bytes() + st.ledger.bytes() + len(st.model)
}

func (st *sessionState) content() content {
	open := st.questions()
	c := content{state: st.state(), open: len(open), facts: st.facts}
	listed := open[max(len(open)-maxListedQuestions, 0):]
	for i, q := range listed {
		c.questions[i] = q.event
	}
	c.conflicts, c.renamed = noted(listed, conflict), noted(listed, renamed)
	if w := st.work; w != nil {
		c.run = w.run()
		c.tool = w.tool()
		c.paused = st.isPaused()
		if w.hasLiveRun() {
			c.lastRun = lastRun{}
		}
	}
	if st.ledger != nil {
		c.usage = st.ledger.spent
	}
	return c
}

// Description is what the list shows of a session (R57), from its summary or its buffer.
type Description struct {
	session  string
	events   int
	Position stream.Sequence
	Last     Place // of a summary's last event
	content
}

// EventCount returns how many events the session has had.
func (d *Description) EventCount() int { return d.events }

// descriptionOf builds a session's description from its events alone. They must be in order,
// and there must be at least one. owner may be "".
func descriptionOf(events []*aep.Event, owner string) Description {
	last := events[len(events)-1]
	st := sessionState{activity: newActivity(last.Session())}
	st.own(owner) // first, so that a person named in an event marks no question as renamed
	source := ""
	for i, ev := range events {
		if i > 0 && PositionOf(ev) == PositionOf(events[i-1]) && !st.origin.reports {
			st.activity.add(ev, false)
			continue
		}
		st.add(ev, false, true)
		st.count(ev, usageOf(ev))
		if ev.Source() != source {
			source = ev.Source()
			st.learnHost(ev, true)
		}
	}
	d := Description{session: last.Session(), events: len(events), Position: PositionOf(last), content: st.content()}
	d.agent = listedAgent(last)
	return d
}

// Describe returns the members of a session's JSON object for GET /sessions without since. held are
// the session's buffered events that match the filter, in order. The result is nil if there are
// none, unless the reader may see an unanswered question in the summary. If the filter matches all
// of the session's events, the state and the questions normally come from the summary, because the
// buffer may have dropped the events that decide them (R844). cacheable says that the result can
// change only through an event, not with time.
func (t *Table) Describe(name string, held []*aep.Event, filter *aep.Filter, ceiling aep.Ceiling) (members []byte, cacheable bool) {
	d, stored := t.Description(name, filter)
	switch {
	case len(held) > 0:
		last := held[len(held)-1]
		if !stored {
			d = descriptionOf(held, t.Ownership(name).Owner)
		} else if d.open == 0 && d.events < len(held) {
			whole := d
			d = descriptionOf(held, whole.owner)
			d.facts, d.usage = whole.facts, whole.usage
		}
		d.agent = listedAgent(last)
		d.events = len(held)
		d.Position = PositionOf(last)
		members = d.Text(last, ceiling)
	case d.open > 0:
		d.events = 0
		members = d.Text(nil, ceiling)
	}
	mayFallSilent := d.heard && OriginOf(name).reports
	return members, !mayFallSilent
}

// Listed returns a session's JSON object for a list. To members, the JSON that is derived from
// events, it adds the values that can change without an event. Unless the filter matches all of the
// session's events, those are only the fleet and whether the agent is connected for commands
// (R1109).
func (t *Table) Listed(name string, members []byte, filter *aep.Filter, ceiling aep.Ceiling, cl Claim) []byte {
	b := append(append(make([]byte, 0, len(members)+256), '{'), members...)
	c, stored := t.presence(name, filter)
	c.SetClaim(cl)
	b = strconv.AppendBool(append(b, `,"connected":`...), c.Connected)
	b = appendText(b, "fleet", t.fleet)
	if stored {
		b = c.appendPresence(b, ceiling)
	}
	return append(b, '}')
}

// lastQuestion returns nil if none is open, or if it is too large.
func (d *Description) lastQuestion() *aep.Event {
	if open := d.listedQuestions(); len(open) > 0 {
		return open[len(open)-1]
	}
	return nil
}

// Text returns the members of the session's JSON object that are derived from its events. last is
// shown as "last_event"; if it is nil, the latest open question is shown instead.
func (d *Description) Text(last *aep.Event, ceiling aep.Ceiling) []byte {
	b := rawjson.AppendQuoted([]byte(`"session":`), d.session)
	b = rawjson.AppendQuoted(append(b, `,"agent":`...), d.agent)
	b = fmt.Appendf(b, `,"state":%q,"events":%d,"position":%s,"last_event":%s`,
		d.state, d.events, PositionText(d.session, d.Position), listedText(cmp.Or(last, d.lastQuestion()), ceiling))
	return d.appendDetails(d.appendQuestions(b, ceiling), ceiling)
}

// listedText returns an event's JSON for the list of sessions. An event that is too large is
// reduced to the capture level "none", which strips its content. If it is still too large, the
// result is null.
func listedText(ev *aep.Event, ceiling aep.Ceiling) []byte {
	if ev != nil {
		for _, c := range [...]aep.Ceiling{ceiling, aep.CeilingAt(aep.LevelNone)} {
			if text := TextAt(ev, c); len(text) <= maxListedEventBytes {
				return text
			}
		}
	}
	return []byte("null")
}

// TextAt returns the text that a subscriber with this ceiling receives: shared,
// immutable.
func TextAt(ev *aep.Event, ceiling aep.Ceiling) []byte {
	if to, rewrite := ev.LevelUnder(ceiling); rewrite {
		return ev.AppendLowered(nil, to)
	}
	return ev.Text()
}

// PositionText returns an entry for the from parameter (R174).
func PositionText(name string, at stream.Sequence) []byte {
	return fmt.Appendf(rawjson.AppendQuoted([]byte(`{"session":`), name), `,"epoch":%d,"seq":%d}`, at.Epoch, at.Seq)
}
