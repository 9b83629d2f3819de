package forward

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// The event types of the ready-made filters.
const (
	QuestionType = render.QuestionType
	FailureType  = "run.failed"
	FinishType   = "run.finished"
)

// maxNameBytes bounds a name that only informs, such as an agent's.
const maxNameBytes = 100

// maxKeptBytes fits a kept question's key. It also bounds its asking session and its approvers.
const maxKeptBytes = 256

var roundReasons = map[string]string{
	aep.ReasonReplaced: "it was handed over",
	aep.ReasonSetAside: "an answer was set aside, because its sender is no longer an approver",
	aep.ReasonRevoked:  "an answer was set aside, because its sender was revoked",
}

// cutNotice comes first, because a notification shows only a message's start.
const cutNotice = "CUT: this message is too long; see all of it with sluice timeline\n"

var headlines = map[string]string{QuestionType: "a question waits", FailureType: "a run failed"}

// outcomes are like headlines, but not urgent.
var outcomes = map[string]string{
	"attention.answered": "a question was answered", "run.cancelled": "a run was stopped", FinishType: "a run finished",
}

// title returns a notification's title as one line of plain text.
func title(e *render.Event) string {
	text := client.Join(shortName(e.Agent), cmp.Or(headlines[e.Type], outcomes[e.Type], shortName(e.Type)))
	if e.Project != "" {
		text += " in " + shortName(e.Project)
	}
	return fleetPrefix(e) + text
}

// fleetPrefix starts a title, so that no text of the publisher can pass for it.
func fleetPrefix(e *render.Event) string {
	if e.Fleet == "" {
		return ""
	}
	return shortName(e.Fleet) + ": "
}

// message returns a notification's lines in at most maxBytes. escape keeps an
// event's text from becoming markup.
func message(e *render.Event, maxBytes int, escape func(string) string) string {
	var rows []render.Row
	switch e.Type {
	case QuestionType:
		short, hadDiff := withoutDiff(e)
		rows, _ = short.Question()
		if hadDiff {
			rows = append(rows, render.Needed(render.Plain, diffNotice))
		}
	case FailureType:
		rows = []render.Row{{Text: failure(e)}}
	case "run.cancelled", FinishType:
		rows = []render.Row{{Text: cmp.Or(e.Summary(), e.Type)}, {Text: "run: " + shortName(e.Run)}}
	default:
		rows = []render.Row{{Text: cmp.Or(e.Summary(), e.Type)}}
	}
	host, approvers := e.Host, ""
	if e.Kept.Key != "" {
		host = "" // it is only the relay
		approvers = approversOf(e)
	}
	for _, fact := range [][2]string{
		{"asked again", roundReasons[e.Kept.Reason]},
		{"asked in", shortened(e.Kept.Asker, maxKeptBytes)},
		{"key", shortened(e.Kept.Key, maxKeptBytes)},
		{"approvers", shortened(approvers, maxKeptBytes)},
		{"project", shortName(e.Project)},
		{"host", shortName(host)},
		{"person", shortName(e.Person)},
		{"session", e.Session},
		{"time", shortName(e.TimeText)},
	} {
		if fact[1] != "" {
			rows = append(rows, render.Needed(render.Plain, fact[0]+": "+fact[1]))
		}
	}
	if e.Type == QuestionType {
		rows = append(rows, render.IDRow(e.ID))
	}
	maxBytes -= len(fleetPrefix(e)) // a service's limit includes the title
	lines, cut := render.FitRows(rows, maxBytes-len(cutNotice), escape)
	if cut {
		return cutNotice + strings.Join(lines, "\n")
	}
	return strings.Join(lines, "\n")
}

// failure says in a sentence which run failed, and why.
func failure(e *render.Event) string {
	text := "the run failed"
	if e.Run != "" {
		text = "run " + shortName(e.Run) + " failed"
	}
	if ms, ok := e.Data.Millis("duration_ms"); ok {
		text += " after " + render.FormatMillis(ms)
	}
	return text + ": " + cmp.Or(e.Data.RunFailure(), "the agent gave no reason; see its window")
}

// approversOf returns who may answer a kept question, or "" if it names nobody.
func approversOf(e *render.Event) string {
	var names []string
	for _, name := range e.Data.List("for") {
		names = append(names, fmt.Sprint(name))
	}
	return strings.Join(names, ", ")
}

func shortName(text string) string { return shortened(text, maxNameBytes) }

func shortened(text string, maxBytes int) string {
	return termsafe.Replace(termsafe.Truncate(text, maxBytes, "..."), ' ')
}
