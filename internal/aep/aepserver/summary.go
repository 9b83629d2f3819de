package aepserver

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Limits of one session's summary (R60).
const (
	maxListedQuestions  = 10
	maxListedEventBytes = 16 << 10
	maxListedAgentBytes = 1024
)

// activity derives a session's state from its events, taken in order (R58).
type activity struct {
	ended     bool
	idle      bool
	questions map[string]*stream.Entry // the open ones, by id
	asked     map[string][]string      // ids of questions, by run
	runs      map[string]bool          // the open ones
}

func activityOf(entries []*stream.Entry) *activity {
	a := &activity{questions: map[string]*stream.Entry{}, asked: map[string][]string{}, runs: map[string]bool{}}
	for _, e := range entries {
		a.add(e)
	}
	return a
}

func (a *activity) add(e *stream.Entry) {
	ev := eventOf(e)
	// A command may be acknowledged after the end.
	a.ended = a.ended && strings.HasPrefix(ev.Type(), "control.")
	switch ev.Type() {
	case "session.ended":
		*a = *activityOf(nil)
		a.ended = true
	case "run.started":
		a.runs[runOf(ev)], a.idle = true, false
	case "run.finished", "run.failed", "run.cancelled":
		a.endRun(runOf(ev))
	case "attention.requested":
		a.questions[ev.ID()] = e
		if run := runOf(ev); run != "" {
			a.asked[run] = append(a.asked[run], ev.ID())
		}
	case "attention.answered", "attention.resolved", "attention.timeout":
		id, _ := ev.Subject()
		delete(a.questions, id)
	}
}

func (a *activity) endRun(run string) {
	for _, id := range a.asked[run] {
		delete(a.questions, id)
	}
	delete(a.asked, run)
	delete(a.runs, run)
	a.idle = len(a.runs) == 0
}

func (a *activity) state() string {
	switch {
	case a.ended:
		return "ended"
	case len(a.questions) > 0:
		return "waiting"
	case a.idle:
		return "idle"
	}
	return "active"
}

// summarize returns the JSON members that describe a session with these entries
// (R57), or nil if there are none.
func summarize(entries []*stream.Entry, ceiling aep.Ceiling) []byte {
	if len(entries) == 0 {
		return nil
	}
	a, last := activityOf(entries), entries[len(entries)-1]
	b := jsontext.AppendQuoted([]byte(`"session":`), last.Session)
	b = jsontext.AppendQuoted(append(b, `,"agent":`...), termsafe.Truncate(eventOf(last).Agent(), maxListedAgentBytes, "..."))
	b = fmt.Appendf(b, `,"state":%q,"events":%d,"position":%s,"last_event":%s,"open_questions":%d,"questions":[`,
		a.state(), len(entries), positionText(last.Session, last.Sequence), listedText(last, ceiling), len(a.questions))
	open := slices.SortedFunc(maps.Values(a.questions), func(x, y *stream.Entry) int {
		return cmp.Or(x.Compare(y.Sequence), cmp.Compare(x.Pos(), y.Pos()))
	})
	for i, e := range open[max(len(open)-maxListedQuestions, 0):] {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, listedText(e, ceiling)...)
	}
	return append(b, ']')
}

// listedText returns an event as the list shows it: a large one at a lower
// capture level, or as null if even its envelope is too large.
func listedText(e *stream.Entry, ceiling aep.Ceiling) []byte {
	text := textAt(e, ceiling)
	if len(text) > maxListedEventBytes {
		text = textAt(e, aep.CeilingAt(aep.LevelNone))
	}
	if len(text) > maxListedEventBytes {
		return []byte("null")
	}
	return text
}

// textAt returns the text that a subscriber with this ceiling receives.
func textAt(e *stream.Entry, ceiling aep.Ceiling) []byte {
	return socketText(e.Frame(formOf(ceiling, wireSocket)))
}

// positionText returns an entry for the from parameter (R174).
func positionText(name string, at stream.Sequence) []byte {
	return fmt.Appendf(jsontext.AppendQuoted([]byte(`{"session":`), name), `,"epoch":%d,"seq":%d}`, at.Epoch, at.Seq)
}

func eventOf(e *stream.Entry) *aep.Event {
	ev, _ := unwrap(e.Event)
	return ev
}

func runOf(ev *aep.Event) string {
	run, _ := ev.Lookup("run")
	return string(run.AppendString(nil))
}
