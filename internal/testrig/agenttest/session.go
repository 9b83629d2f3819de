package agenttest

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

// Event is an event that the relay holds.
type Event struct {
	ID, Type, Agent, Session, Run, Subject, Cause string

	Data map[string]any
	JSON string `json:"-"` // the whole event
}

// Summary is a line of "sluice sessions --json".
type Summary struct {
	sessions.Session        // with the State that the table shows
	JSON             string `json:"-"` // the whole line
}

// Events returns what "sluice tail" shows: the events of the given types, or all.
func (w *World) Events(types ...string) (events []Event) {
	w.Helper()
	for _, line := range w.jsonLines("tail", "--no-follow", "--json") {
		e := Event{JSON: line}
		w.must(json.Unmarshal([]byte(line), &e))
		if len(types) == 0 || slices.Contains(types, e.Type) {
			events = append(events, e)
		}
	}
	return events
}

// Sessions returns what "sluice sessions" shows.
func (w *World) Sessions() (list []Summary) {
	w.Helper()
	for _, line := range w.jsonLines("sessions", "--json") {
		s := Summary{JSON: line}
		w.must(json.Unmarshal([]byte(line), &s))
		s.State = s.ShownState()
		list = append(list, s)
	}
	return list
}

// jsonLines runs sluice and leaves out its messages.
func (w *World) jsonLines(args ...string) []string {
	w.Helper()
	return slices.DeleteFunc(strings.Split(w.Sluice(args...), "\n"), func(line string) bool { return !strings.HasPrefix(line, "{") })
}

// Session is one agent's session, as the relay's clients see it.
type Session struct {
	w  *World
	ID string
}

// NextSession waits for a session with a run that no earlier call has returned.
// Call it after each Headless, or after the first Play of each Window.
func (w *World) NextSession() Session {
	w.Helper()
	w.Await("a new session", func() bool {
		for _, e := range w.Events("run.started") {
			if !slices.Contains(w.sessions, e.Session) {
				w.sessions = append(w.sessions, e.Session)
				return true
			}
		}
		return false
	})
	return Session{w, w.sessions[len(w.sessions)-1]}
}

// Events returns the session's events of the given types, or all.
func (s Session) Events(types ...string) []Event {
	s.w.Helper()
	return slices.DeleteFunc(s.w.Events(types...), func(e Event) bool { return e.Session != s.ID })
}

// AwaitEvent waits for the first event of a type that no earlier call has returned.
func (s Session) AwaitEvent(typ string) (next Event) {
	s.w.Helper()
	s.w.Await("the event "+typ, func() bool {
		for _, next = range s.Events(typ) {
			if !slices.Contains(s.w.awaited, next.ID) {
				return true
			}
		}
		return false
	})
	s.w.awaited = append(s.w.awaited, next.ID)
	return next
}

// Summary returns the session's line of "sluice sessions", or the zero value.
func (s Session) Summary() Summary {
	s.w.Helper()
	for _, line := range s.w.Sessions() {
		if line.Name == s.ID {
			return line
		}
	}
	return Summary{}
}

// AwaitState waits until "sluice sessions" shows active, waiting, paused, idle or ended.
func (s Session) AwaitState(state string) {
	s.w.Helper()
	s.w.Await("the state "+state+" of "+s.ID, func() bool { return s.Summary().State == state })
}

// openQuestions returns the questions that "sluice sessions" lists, oldest first.
func (s Session) openQuestions() (open []Event) {
	s.w.Helper()
	for _, text := range s.Summary().Questions {
		var q Event
		s.w.must(json.Unmarshal(text, &q))
		open = append(open, q)
	}
	return open
}

// AwaitQuestion waits until "sluice sessions" shows an open question, and returns its event.
func (s Session) AwaitQuestion() (question Event) {
	s.w.Helper()
	var open []Event
	s.w.Await("a question of "+s.ID, func() bool {
		open = s.openQuestions()
		return len(open) > 0
	})
	for _, e := range s.Events("attention.requested") {
		if e.ID == open[0].ID {
			return e
		}
	}
	s.w.Fatalf("the open question %s is not among the events", open[0].ID)
	return Event{}
}

// Answer waits for a question, answers it with flags of "sluice control respond",
// and returns it once it is closed.
func (s Session) Answer(flags ...string) Event {
	s.w.Helper()
	q := s.AwaitQuestion()
	s.w.Sluice(append([]string{"control", "respond", "--session", s.ID, "--attention", q.ID}, flags...)...)
	s.w.Await("the question to close", func() bool {
		return !slices.ContainsFunc(s.openQuestions(), func(open Event) bool { return open.ID == q.ID })
	})
	return q
}
