package summary

import (
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/rawjson"
)

// Row is one session's entry in the live session list, as a client that watches the list sees it
// (R1100). It is immutable, and so is all that it refers to. Two rows with equal fields encode to
// the same JSON.
type Row struct {
	Session, fleet string
	common         aep.Common // decides which grants see the row
	Protected      bool       // the table counts the session as claimed
	content
}

// content is all that a row says about its session.
type content struct {
	agent, state string
	since        int64 // Unix seconds
	heard        bool
	incomplete   bool
	Claim
	facts
	run, tool string
	paused    bool
	usage     spent
	open      int
	stale     staleQuestions
	// questions are the last few open ones, oldest first, with nil for one that is
	// too large. See listedQuestions.
	questions          [maxListedQuestions]*aep.Event
	conflicts, renamed listedSet
}

// Within reports whether a grant's filter, which may be nil, matches all of the
// session's events (R846).
func (r *Row) Within(filter *aep.Filter) bool {
	return filter == nil || filter.MatchCommon(r.Session, r.common)
}

// AppendFrame appends the row's frame as a reader with this ceiling gets it.
func (r *Row) AppendFrame(b []byte, ceiling aep.Ceiling) []byte {
	b = rawjson.AppendQuoted(append(b, `{"type":"row","session":`...), r.Session)
	b = appendText(appendText(b, "fleet", r.fleet), "agent", r.agent)
	b = r.appendPresence(appendText(b, "state", r.state), ceiling)
	b = r.appendDetails(appendFlag(b, "connected", r.Connected), ceiling)
	if r.open > 0 {
		b = r.appendQuestions(b, ceiling)
	}
	return append(b, '}')
}

// RemovalText returns the message that tells a watcher to drop this row (R1124).
func (r *Row) RemovalText() []byte {
	b := rawjson.AppendQuoted([]byte(`{"type":"row.removed","session":`), r.Session)
	return append(appendText(b, "fleet", r.fleet), '}')
}

// Values returns what a filter of rows tests.
func (r *Row) Values() aep.RowValues {
	return aep.RowValues{r.state, r.agent, r.project, r.host, r.person}
}

// AppendKeys appends the keys by which an index finds the row. See [aep.RowFilter.Candidates].
func (r *Row) AppendKeys(dst []uint64) []uint64 {
	return r.common.AppendKeys(r.Values().AppendKeys(dst), r.Session)
}

// Waits reports whether the row has an open question.
func (r *Row) Waits() bool { return r.open > 0 }

// AsksAs reports whether two rows have the same open questions.
func (r *Row) AsksAs(o *Row) bool {
	return r.open == o.open && r.questions == o.questions && r.conflicts == o.conflicts
}

// SelectedAs reports whether every watch that selects one of two rows selects both.
func (r *Row) SelectedAs(o *Row) bool {
	return r.Values() == o.Values() && r.common == o.common
}

// Row returns a session's row without its claim, and false if it has none.
func (t *Table) Row(name string) (_ Row, ok bool) {
	now := time.Now().UnixMilli()
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil || !m.hasRow {
		return Row{}, false
	}
	c := m.contentAt(now)
	c.incomplete = t.isIncomplete(m)
	c.stale, m.expiryMillis = t.staleLocked(m, now)
	return Row{m.name, t.fleet, m.common, t.isClaimedLocked(m), c}, true
}

// RowNames returns the sessions that have a row in the live session list: first those with an open
// question, then the other open ones, then the ended ones. Each group is ordered round-robin by
// person, and each person's claimed sessions (those whose agent is connected for commands) come
// first.
func (t *Table) RowNames() []string { return t.sweep(time.Now().UnixMilli(), true) }

// The following methods append members, each after a comma.

// appendPresence appends the members that depend on time, claims or losses, and not on the
// session's events alone.
func (c *content) appendPresence(b []byte, ceiling aep.Ceiling) []byte {
	b = time.Unix(c.since, 0).UTC().AppendFormat(append(b, `,"since":"`...), time.RFC3339)
	b = strconv.AppendBool(append(b, `","heard":`...), c.heard)
	if c.Commands != "" {
		b = append(append(b, `,"commands":`...), c.Commands...)
	}
	return c.stale.appendMembers(appendFlag(b, "incomplete", c.incomplete), ceiling)
}

// appendDetails appends the session's names, run and usage. It leaves out whatever comes from
// data that the reader's ceiling (its highest capture level) would remove from the events
// (R1107).
func (c *content) appendDetails(b []byte, ceiling aep.Ceiling) []byte {
	b = appendText(appendText(appendText(b, "project", c.project), "host", c.host), "person", c.person)
	b = appendText(b, "owner", c.owner)
	b = appendFlag(appendText(b, "run", c.run), "paused", c.paused)
	b = c.lastRun.appendMember(appendTime(b, "started", c.started), ceiling)
	if ceiling == aep.CeilingAt(aep.LevelNone) {
		return b
	}
	if _, reduced := aep.ResultLevel(c.titleLevel, true, ceiling); !reduced {
		b = appendText(b, "title", c.title)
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
	b = c.appendIDs(append(b, ']'), "conflicts", c.conflicts)
	return c.appendIDs(b, "renamed", c.renamed)
}

func (c *content) listedQuestions() []*aep.Event {
	return c.questions[:min(c.open, maxListedQuestions)]
}

func appendText(b []byte, name, text string) []byte {
	if text == "" {
		return b
	}
	return rawjson.AppendQuoted(append(append(append(b, `,"`...), name...), `":`...), text)
}

func appendFlag(b []byte, name string, set bool) []byte {
	if !set {
		return b
	}
	return append(append(append(b, `,"`...), name...), `":true`...)
}

// SetClaim adds to a session's row what its summary does not know: whether an agent's socket is
// connected to take the session's commands. If so, the agent counts as alive, and a question stays
// stale (no longer awaited) only if the agent has restarted without asking it again.
func (c *content) SetClaim(cl Claim) {
	c.Claim = cl
	if cl.Connected {
		c.heard = true
		c.stale.all = c.stale.superseded
	}
}

// Claim is what a row says about the sockets that claim its session.
type Claim struct {
	Connected bool
	// Commands is "" for none, or a JSON array, which the member ends_sessions may follow.
	// Nodes pass it on unread.
	Commands string
}
