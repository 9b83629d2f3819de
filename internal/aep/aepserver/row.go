package aepserver

import (
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
)

// summaryRow is what a watcher sees of a session (R1100). It is a value that never changes
// and shares nothing that does. Two rows with equal content have the same text.
type summaryRow struct {
	session, fleetName string
	common             aep.Common // decides which grants see the row
	content
}

// content is all that a row says about its session.
type content struct {
	agent, state string
	since        int64 // Unix seconds
	heard        bool
	claim
	facts
	run, tool string
	paused    bool
	usage     usage
	open      int
	// questions are the last few open ones, oldest first, with nil for one that is
	// too large. See listedQuestions.
	questions [maxListedQuestions]*aep.Event
}

// within reports whether a grant's filter, which may be nil, matches all of the
// session's events (R846).
func (r *summaryRow) within(filter *aep.Filter) bool {
	return filter == nil || filter.MatchCommon(r.session, r.common)
}

// appendFrame appends the row's frame as a reader with this ceiling gets it.
func (r *summaryRow) appendFrame(b []byte, ceiling aep.Ceiling) []byte {
	b = jsontext.AppendQuoted(append(b, `{"type":"row","session":`...), r.session)
	b = appendText(appendText(b, "fleet", r.fleetName), "agent", r.agent)
	b = r.appendPresence(appendText(b, "state", r.state))
	b = r.appendDetails(appendFlag(b, "connected", r.connected), ceiling)
	if r.open > 0 {
		b = r.appendQuestions(b, ceiling)
	}
	return append(b, '}')
}

// removalText returns the message of R1124.
func (r *summaryRow) removalText() []byte {
	b := jsontext.AppendQuoted([]byte(`{"type":"row.removed","session":`), r.session)
	return append(appendText(b, "fleet", r.fleetName), '}')
}

// values returns what a filter of rows tests.
func (r *summaryRow) values() aep.RowValues {
	return aep.RowValues{r.state, r.agent, r.project, r.host, r.person}
}

// waits reports whether the row has an open question.
func (r *summaryRow) waits() bool { return r.open > 0 }

// asksAs reports whether two rows have the same open questions.
func (r *summaryRow) asksAs(o *summaryRow) bool {
	return r.open == o.open && r.questions == o.questions
}

// selectedAs reports whether every watch that selects one of two rows selects both.
func (r *summaryRow) selectedAs(o *summaryRow) bool {
	return r.values() == o.values() && r.common == o.common
}

// row returns a session's row without its claim, and false if it has none.
func (t *summaries) row(name string) (_ summaryRow, ok bool) {
	now := time.Now().UnixMilli()
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil || !m.hasRow {
		return summaryRow{}, false
	}
	return summaryRow{m.name, t.fleet, m.common, m.contentAt(now)}, true
}

// rowNames lists the sessions with a row: those with a question, then the others, then
// the ended ones, each with the most recently written first.
func (t *summaries) rowNames() []string { return t.sweep(time.Now().UnixMilli(), true) }

// The following methods append members, each after a comma.

// appendPresence appends what does not follow from the session's events alone.
func (c *content) appendPresence(b []byte) []byte {
	b = time.Unix(c.since, 0).UTC().AppendFormat(append(b, `,"since":"`...), time.RFC3339)
	b = strconv.AppendBool(append(b, `","heard":`...), c.heard)
	if c.commands != "" {
		b = append(append(b, `,"commands":`...), c.commands...)
	}
	return b
}

// appendDetails leaves out what the ceiling would remove from the events (R1107).
func (c *content) appendDetails(b []byte, ceiling aep.Ceiling) []byte {
	b = appendText(appendText(appendText(b, "project", c.project), "host", c.host), "person", c.person)
	b = appendFlag(appendText(b, "run", c.run), "paused", c.paused)
	if ceiling == aep.CeilingAt(aep.LevelNone) {
		return b
	}
	if _, reduced := aep.ResultLevel(c.labelLevel, true, ceiling); !reduced {
		b = appendText(b, "label", c.label)
	}
	return c.usage.appendMember(appendText(appendText(b, "tool", c.tool), "parent", c.parent))
}

func (c *content) appendQuestions(b []byte, ceiling aep.Ceiling) []byte {
	b = strconv.AppendInt(append(b, `,"open_questions":`...), int64(c.open), 10)
	b = append(b, `,"questions":[`...)
	for i, q := range c.listedQuestions() {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, listedText(q, ceiling)...)
	}
	return append(b, ']')
}

func (c *content) listedQuestions() []*aep.Event {
	return c.questions[:min(c.open, maxListedQuestions)]
}

func appendText(b []byte, name, text string) []byte {
	if text == "" {
		return b
	}
	return jsontext.AppendQuoted(append(append(append(b, `,"`...), name...), `":`...), text)
}

func appendFlag(b []byte, name string, set bool) []byte {
	if !set {
		return b
	}
	return append(append(append(b, `,"`...), name...), `":true`...)
}

// setClaim completes what a summary says.
func (c *content) setClaim(cl claim) { c.claim, c.heard = cl, c.heard || cl.connected }

// claim is what a row says about the sockets that claim its session.
type claim struct {
	connected bool
	commands  string // a JSON array, or "" for none
}
