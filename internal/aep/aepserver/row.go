package aepserver

import (
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
)

// rowKey names a session.
type rowKey struct {
	fleet   *fleet
	session string
}

// row is what a watcher sees of a session (R1100). It is a value that never changes
// and shares nothing that does. Two rows with equal content have the same text.
type row struct {
	rowKey
	common aep.Common // decides which grants see the row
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
func (r *row) within(filter *aep.Filter) bool {
	return filter == nil || filter.MatchCommon(r.session, r.common)
}

// appendFrame appends the row's frame as a reader with this ceiling gets it.
func (r *row) appendFrame(b []byte, ceiling aep.Ceiling) []byte {
	b = jsontext.AppendQuoted(append(b, `{"type":"row","session":`...), r.session)
	b = appendText(append(b, fleetText(r.fleet)...), "agent", r.agent)
	b = r.appendPresence(appendText(b, "state", r.state))
	b = r.appendDetails(appendFlag(b, "connected", r.connected), ceiling)
	if r.open > 0 {
		b = r.appendQuestions(b, ceiling)
	}
	return append(b, '}')
}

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

// rowOf returns a session's row, and false if it has none. Off the loops.
func (s *Surface) rowOf(key rowKey) (r row, ok bool) {
	t := &key.fleet.summaries
	t.mu.Lock()
	if m := t.byName[key.session]; m != nil && m.hasRow {
		r, ok = m.row(key.fleet, time.Now().UnixMilli()), true
	}
	t.mu.Unlock()
	if ok {
		r.setClaim(s.claimOn(r.rowKey))
	}
	return r, ok
}

// rowsOf returns a fleet's rows: those with a question, then the others, then the
// ended ones, each with the most recently written first. Off the loops.
func (s *Surface) rowsOf(f *fleet) (rows []row) {
	// One lock for each row, so that ingest never waits for the whole list.
	for _, name := range f.summaries.sweep(time.Now().UnixMilli(), true) {
		if r, ok := s.rowOf(rowKey{f, name}); ok {
			rows = append(rows, r)
		}
	}
	return rows
}

// row returns all but the claim.
func (m *summary) row(f *fleet, now int64) row {
	return row{rowKey{f, m.name}, m.common, m.contentAt(now)}
}
