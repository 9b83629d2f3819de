package statefaults

import (
	"slices"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// row is what the log decides of a session's row. Claims and heartbeats decide the rest.
type row struct {
	Session, Agent, State string
	Project, Host, Person string
	Label, Run, Tool      string
	Paused                bool
	Usage                 usage
	Open                  int `json:"open_questions"`
	Questions             []question
	Events                int // a watch leaves it out
	Incomplete            bool
}

// usage has whole numbers only, so sums are exact.
type usage struct {
	Input int `json:"input_tokens"`
	Cost  float64
}

type question struct {
	ID, Run string
	Data    struct{ Prompt string }
}

// event is an event with what its data says.
type event struct {
	relaytest.Event
	text  string // a label, a prompt or a tool's name
	usage usage
}

// modelRow folds all that an agent has published, in order. It shares no code with the
// relay, and knows nothing of logs or checkpoints.
func modelRow(a *agent) row {
	if a.reports() {
		return row{Session: a.session, Agent: "test", Host: a.secret, State: "active", Events: a.spans, Usage: usage{Input: a.spans * spanTokens}}
	}
	r := row{Session: a.session, Agent: "probe", Project: a.project(), Host: a.secret, Events: len(a.events)}
	parts, totals := map[string]usage{}, map[string]usage{}
	var hasRun, ended bool
	var toolRun string
	for _, e := range a.events {
		switch e.Type {
		case "session.started":
			r.Label, r.Person = e.text, a.person()
		case "run.started":
			r.Run = e.Run
		case "run.finished":
			totals[e.Run] = e.usage
			r.Questions = slices.DeleteFunc(r.Questions, func(q question) bool { return q.Run == e.Run })
			if toolRun == e.Run {
				r.Tool = ""
			}
			r.Run = ""
			hasRun = true
		case "tool.requested":
			r.Tool, toolRun = e.text, e.Run
		case "tool.completed":
			r.Tool = ""
		case "x.sluice.usage.reported":
			parts[e.Run] = usage{parts[e.Run].Input + e.usage.Input, parts[e.Run].Cost + e.usage.Cost}
		case "attention.requested":
			q := question{ID: e.ID, Run: e.Run}
			q.Data.Prompt = e.text
			r.Questions = append(r.Questions, q)
		case "attention.answered":
			r.Questions = slices.DeleteFunc(r.Questions, func(q question) bool { return q.ID == e.Subject })
		case "progress.status":
			r.Paused = e.Subject == "paused"
		case "session.ended":
			r.Questions, r.Paused = nil, false
			r.Run, r.Tool = "", ""
			ended = true
		}
	}
	r.Usage = sumOfRuns(parts, totals)
	r.Open = len(r.Questions)
	switch {
	case ended:
		r.State = "ended"
	case r.Open > 0:
		r.State = "waiting"
	case hasRun && r.Run == "":
		r.State = "idle"
	default:
		r.State = "active"
	}
	return r
}

// sumOfRuns counts each run with its total or the sum of its parts, whichever is larger.
func sumOfRuns(parts, totals map[string]usage) (sum usage) {
	for _, u := range parts {
		sum.Input += u.Input
		sum.Cost += u.Cost
	}
	for run, total := range totals {
		sum.Input += max(total.Input-parts[run].Input, 0)
		sum.Cost += max(total.Cost-parts[run].Cost, 0)
	}
	return sum
}
