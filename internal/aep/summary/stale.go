package summary

import (
	"math"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/rawjson"
)

// Times in Unix milliseconds. Neither is 0, which stands for no time.
const (
	longAgo = 1
	never   = math.MaxInt64
)

// staleQuestions are the open questions that nobody seems to wait for (R1642). They
// are derived whenever a row or a list is made.
type staleQuestions struct {
	all        questionSet
	superseded questionSet // those that are stale even while the session is claimed
}

type questionSet struct {
	count int
	ids   string // of the listed ones, as the elements of a JSON array
}

func (s *questionSet) add(id string, isListed bool) {
	s.count++
	if !isListed || len(id) > maxListedEventBytes {
		return
	}
	if s.ids != "" {
		s.ids += ","
	}
	s.ids += string(rawjson.AppendQuoted(nil, id))
}

// staleLocked returns a session's stale questions, and when the next of the others
// expires, or 0.
func (t *Table) staleLocked(m *summary, now int64) (stale staleQuestions, nextExpiry int64) {
	isClaimed := t.isClaimedLocked(m)
	isGone := !m.heard(now) && m.origin.TakesCommands()
	open := m.questions()
	for i, q := range open {
		isListed := i >= len(open)-maxListedQuestions
		from := int64(never)
		if m.work.isSuperseded(q) {
			from = longAgo
			stale.superseded.add(q.event.ID(), isListed)
		} else if !isClaimed {
			from = staleFrom(q.event, isGone)
		}
		if now >= from {
			stale.all.add(q.event.ID(), isListed)
		} else if from != never && (nextExpiry == 0 || from < nextExpiry) {
			nextExpiry = from
		}
	}
	return stale, nextExpiry
}

// allStaleFrom returns the time from which all of a session's unanswered questions are stale
// (nobody waits for the answer), assuming that its agent is neither connected nor heard from. Every
// periodic pass over the session list needs this, so the result is cached until the session's next
// event.
func (m *summary) allStaleFrom() int64 {
	if m.staleMillis == 0 {
		m.staleMillis = longAgo
		for _, q := range m.questions() {
			m.staleMillis = max(m.staleMillis, staleFrom(q.event, m.origin.TakesCommands()))
		}
	}
	return m.staleMillis
}

// staleFrom returns when a question turns stale (nobody waits for the answer), in Unix
// milliseconds, for a session whose agent is not connected for commands. question is nil if it was
// too large to keep. isGone says that the agent normally takes commands but is no longer heard
// from, so an answer that is sent as a command cannot reach it.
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

// appendMembers appends the JSON members that list the stale questions: those whose answer nobody
// seems to wait for. It appends nothing for a reader that is limited to the capture level "none",
// because staleness follows from the events' data, which that level hides.
func (s staleQuestions) appendMembers(b []byte, ceiling aep.Ceiling) []byte {
	if s.all.count == 0 || ceiling == aep.CeilingAt(aep.LevelNone) {
		return b
	}
	b = strconv.AppendInt(append(b, `,"stale_questions":`...), int64(s.all.count), 10)
	b = append(append(append(b, `,"stale":[`...), s.all.ids...), ']')
	if s.superseded.ids == "" {
		return b
	}
	return append(append(append(b, `,"superseded":[`...), s.superseded.ids...), ']')
}

// lastHeard returns when a session that nobody claims last showed that its agent lives.
func (m *summary) lastHeard() int64 {
	at := max(m.millis, m.releasedMillis)
	if m.origin.reports { // its source may be that of many others
		return at
	}
	return max(at, m.emitter.millis)
}
