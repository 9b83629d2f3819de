package summary

import (
	"math"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
)

// Times in Unix milliseconds. Neither is 0, which stands for no time.
const (
	longAgo = 1
	never   = math.MaxInt64
)

// staleQuestions are the open questions that nobody seems to wait for (R1642). They
// are derived whenever a row or a list is made.
type staleQuestions struct {
	count int
	ids   string // of the listed ones, as the elements of a JSON array
}

// staleLocked returns a session's stale questions, and when the next of the others
// expires, or 0.
func (t *Table) staleLocked(m *summary, now int64) (stale staleQuestions, nextExpiry int64) {
	if t.isClaimedLocked(m) {
		return stale, 0
	}
	isGone := !m.heard(now) && m.origin.TakesCommands()
	open := m.questions()
	var ids []byte
	for i, q := range open {
		if from := staleFrom(q.event, isGone); now < from {
			if from != never && (nextExpiry == 0 || from < nextExpiry) {
				nextExpiry = from
			}
			continue
		}
		stale.count++
		if id := q.event.ID(); i >= len(open)-maxListedQuestions && len(id) <= maxListedEventBytes {
			ids = jsontext.AppendQuoted(append(ids, ','), id)
		}
	}
	if len(ids) > 0 {
		stale.ids = string(ids[1:])
	}
	return stale, nextExpiry
}

// allStaleFrom returns when the last of a session's open questions turns stale, provided
// that nobody claims the session or hears its agent. Every sweep asks, so the result is
// kept until the next write.
func (m *summary) allStaleFrom() int64 {
	if m.staleMillis == 0 {
		m.staleMillis = longAgo
		for _, q := range m.questions() {
			m.staleMillis = max(m.staleMillis, staleFrom(q.event, m.origin.TakesCommands()))
		}
	}
	return m.staleMillis
}

// staleFrom returns when a question of an unclaimed session turns stale. question is nil
// if it was too large to keep. isGone says that no command can reach an agent that takes them.
func staleFrom(question *aep.Event, isGone bool) int64 {
	switch {
	case question == nil:
		return never
	case isGone && question.AnswersByControl():
		return longAgo
	}
	return expiryOf(question)
}

func expiryOf(question *aep.Event) int64 {
	text := question.DataString("expires_at")
	if text == "" {
		return never
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return never
	}
	return at.UnixMilli()
}

// appendMembers appends nothing at a ceiling that hides what the mark follows from.
func (s staleQuestions) appendMembers(b []byte, ceiling aep.Ceiling) []byte {
	if s.count == 0 || ceiling == aep.CeilingAt(aep.LevelNone) {
		return b
	}
	b = strconv.AppendInt(append(b, `,"stale_questions":`...), int64(s.count), 10)
	return append(append(append(b, `,"stale":[`...), s.ids...), ']')
}

// lastHeard returns when a session that nobody claims last showed that its agent lives.
func (m *summary) lastHeard() int64 {
	at := max(m.millis, m.releasedMillis)
	if m.origin.reports { // its source may be that of many others
		return at
	}
	return max(at, m.emitter.millis)
}
