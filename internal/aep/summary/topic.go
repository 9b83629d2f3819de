package summary

import (
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Topic is a question or the end of a run, without its event.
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

// StandsIn reports whether a topic still calls for a person: the question is open, or the
// run has an entry in the inbox (R2160). project is the session's, if the filter matches
// all its events and the question has not been renamed (R2502).
func (topic Topic) StandsIn(t *Table, filter *aep.Filter) (project string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[topic.session]
	if m == nil || !m.stands(topic) {
		return "", false
	}
	if q := m.work.question(topic.question); q != nil && q.has(renamed) {
		return "", true
	}
	if filter == nil || filter.MatchCommon(m.name, m.common) {
		project = m.project
	}
	return project, true
}

func (m *summary) stands(topic Topic) bool {
	if topic.isRun {
		run := m.content().lastRun
		isListed := run.outcome == failed || run.outcome == finished && !m.origin.reports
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
