package summary

import (
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Topic identifies something that may need a person's attention: a question, or the end of a
// run. It does not keep the event.
type Topic struct {
	session  string
	isRun    bool
	question uint64          // its key
	at       stream.Sequence // of the run's end
}

// TopicOf takes an attention.requested, a run.finished or a run.failed.
func TopicOf(ev *aep.Event) Topic {
	session := strings.Clone(ev.Session())
	if ev.Type() == "attention.requested" {
		return Topic{session: session, question: questionKey(ev.ID())}
	}
	return Topic{session: session, isRun: true, at: PositionOf(ev)}
}

// Standing is the current state of a topic that still needs a person's attention.
type Standing struct {
	// Project is the session's, if the filter matches all its events and the question has
	// not been renamed (R2502).
	Project string
	// Expires is zero unless the summary has the question's expires_at.
	Expires time.Time
	// IsStale says that nobody seems to wait for the answer (R1642).
	IsStale bool
}

// StandsIn reports whether a topic (an agent's question, or the end of a run) still needs a
// person's attention, according to t: the question is unanswered, or the run is still listed in the
// inbox of finished and failed runs (R2160).
func (topic Topic) StandsIn(t *Table, filter *aep.Filter) (state Standing, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[topic.session]
	if m == nil || !m.stands(topic) {
		return Standing{}, false
	}
	if filter == nil || filter.MatchCommon(m.name, m.common) {
		state.Project = m.project
	}
	q := m.work.question(topic.question)
	if q == nil {
		return state, true
	}
	if q.has(renamed) {
		state.Project = ""
	}
	if q.event != nil && expiryOf(q.event) != never {
		state.Expires = time.UnixMilli(expiryOf(q.event))
	}
	now := time.Now().UnixMilli()
	isGone := !m.heard(now) && m.origin.TakesCommands()
	state.IsStale = m.work.isSuperseded(*q) || (!t.isClaimedLocked(m) && now >= staleFrom(q.event, isGone))
	return state, true
}

func (m *summary) stands(topic Topic) bool {
	if topic.isRun {
		run := m.content().lastRun
		isListed := run.outcome == failed || (run.outcome == finished && !m.origin.reports)
		return isListed && run.at == topic.at && m.parent == ""
	}
	return m.work.question(topic.question) != nil
}

// OpenQuestion is a question, and when its session was last written, in Unix milliseconds.
type OpenQuestion struct {
	Event  *aep.Event
	Millis int64
}

// OpenQuestionsIn lists those of a table's summaries in memory. Off the loops.
func OpenQuestionsIn(t *Table) (open []OpenQuestion) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range t.byName {
		for _, q := range m.questions() {
			if q.event != nil {
				open = append(open, OpenQuestion{q.event, m.millis})
			}
		}
	}
	return open
}
