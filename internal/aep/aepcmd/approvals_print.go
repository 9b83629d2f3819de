package aepcmd

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/tabular"
)

// Each of these formats prints a page as it arrives, so a list of any length needs little memory.

func approvalsAsJSON(out io.Writer) func([]aep.Approval) error {
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	return func(page []aep.Approval) error {
		for _, q := range page {
			if err := lines.Encode(q); err != nil {
				return err
			}
		}
		return nil
	}
}

func approvalsAsCSV(out io.Writer) func([]aep.Approval) error {
	rows := [][]string{{
		"fleet", "session", "key", "agent", "state", "prompt", "option", "text", "values", "by", "asked_at", "answered_at", "taken_at", "expires_at",
		"from", "stopped", "ended_by", "ended_at", "rounds", "earlier",
	}}
	return func(page []aep.Approval) error {
		for _, q := range page {
			rows = append(rows, []string{
				csvText(q.Fleet), csvText(q.Session), csvText(q.Key), csvText(q.Agent), csvText(q.State),
				csvText(q.Prompt), csvText(q.Option), csvText(q.Text), csvJSON(string(q.Values)), csvText(q.By),
				csvTime(q.AskedAt), csvTime(q.AnsweredAt), csvTime(q.TakenAt), csvTime(q.ExpiresAt),
				csvJSON(listOrEmpty(q.From)), csvStopped(q), csvText(q.EndedBy), csvTime(q.EndedAt),
				strconv.Itoa(max(q.Rounds, 1)), csvJSON(listOrEmpty(q.Earlier)),
			})
		}
		err := csv.NewWriter(out).WriteAll(rows)
		rows = nil
		return err
	}
}

// csvText doubles each backslash, so that none can pass for the start of an escape.
func csvText(text string) string { return csvJSON(strings.ReplaceAll(text, `\`, `\\`)) }

// csvJSON leaves the backslashes, because JSON has doubled them already.
func csvJSON(text string) string { return tabular.CSVCell(render.Escape(text)) }

func csvTime(at time.Time) string { return formatOrEmpty(at.UTC(), time.RFC3339) }

// csvStopped is empty while a question is live, and if the relay does not say how it has ended.
func csvStopped(q aep.Approval) string {
	if q.EndedAt.IsZero() {
		return ""
	}
	return strconv.FormatBool(q.Stopped)
}

func listOrEmpty[T any](list []T) string {
	if len(list) == 0 {
		return ""
	}
	text, _ := jsonv2.Marshal(list) // strings and times that were just decoded
	return string(text)
}

// approvalsAsTable puts the question and the answer's text and values on lines of their own, where they
// can be long, and cannot pass for a column.
func approvalsAsTable(out io.Writer) func([]aep.Approval) error {
	head := []string{"STATE", "ASKED", "ANSWERED", "TAKEN", "BY", "ANSWER", "SESSION", "KEY"}
	layout := tabular.Layout{WidthOf: render.Columns}
	layout.Measure(head)
	line := func(cells []string) string { return strings.TrimRight(string(layout.Append(nil, cells)), " ") + "\n" }
	return func(page []aep.Approval) error {
		if len(page) == 0 {
			return nil
		}
		for _, q := range page {
			layout.Measure(approvalCells(q))
		}
		var text strings.Builder
		if head != nil {
			text.WriteString(line(head))
			head = nil
		}
		for _, q := range page {
			text.WriteString(line(approvalCells(q)))
			if q.Fleet != auth.DefaultFleet {
				text.WriteString(approvalDetail("fleet", q.Fleet))
			}
			text.WriteString(approvalDetail("question", q.Prompt))
			text.WriteString(approvalDetail("from", strings.Join(q.From, ", ")))
			for _, round := range q.Earlier {
				text.WriteString(approvalDetail("asked again", roundText(round)))
			}
			text.WriteString(approvalDetail("answer", q.Text))
			text.WriteString(approvalDetail("values", string(q.Values)))
			text.WriteString(approvalDetail("ended", endText(q)))
		}
		_, err := io.WriteString(out, text.String())
		return err
	}
}

// roundText says when an earlier round ended, why, and whose answer it had.
func roundText(r aep.ApprovalRound) string {
	text := localTime(r.EndedAt) + ", " + r.Why
	if r.By != "" {
		text += "; " + r.By + " had answered at " + localTime(r.AnsweredAt)
	}
	return text
}

// endText says when and how a question has ended, unless a column or nothing tells that.
func endText(q aep.Approval) string {
	switch {
	case q.EndedAt.IsZero(), q.State == "taken", q.State == "denied":
		return ""
	case q.Stopped:
		return localTime(q.EndedAt) + ", stopped by " + cmp.Or(q.EndedBy, "a person")
	case q.State == "withdrawn":
		return localTime(q.EndedAt) + ", withdrawn by its asker, or with a deleted session"
	}
	return localTime(q.EndedAt)
}

func localTime(at time.Time) string { return formatOrEmpty(at.Local(), "2006-01-02 15:04") }

func approvalCells(q aep.Approval) []string {
	cells := []string{q.State, localTime(q.AskedAt), localTime(q.AnsweredAt), localTime(q.TakenAt), q.By, q.Option, q.Session, q.Key}
	for i, cell := range cells {
		cells[i] = render.Escape(cmp.Or(cell, "-"))
	}
	return cells
}

func approvalDetail(label, text string) string {
	if text == "" {
		return ""
	}
	return "  " + label + ": " + render.Escape(text) + "\n"
}

func formatOrEmpty(at time.Time, layout string) string {
	if at.IsZero() {
		return ""
	}
	return at.Format(layout)
}
