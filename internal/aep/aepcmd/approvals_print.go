package aepcmd

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"io"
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
	}}
	return func(page []aep.Approval) error {
		for _, q := range page {
			var row []string
			for _, text := range []string{q.Fleet, q.Session, q.Key, q.Agent, q.State, q.Prompt, q.Option, q.Text, string(q.Values), q.By} {
				row = append(row, tabular.CSVCell(render.Escape(text)))
			}
			for _, at := range []time.Time{q.AskedAt, q.AnsweredAt, q.TakenAt, q.ExpiresAt} {
				row = append(row, formatOrEmpty(at.UTC(), time.RFC3339))
			}
			rows = append(rows, row)
		}
		err := csv.NewWriter(out).WriteAll(rows)
		rows = nil
		return err
	}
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
			text.WriteString(approvalDetail("answer", q.Text))
			text.WriteString(approvalDetail("values", string(q.Values)))
		}
		_, err := io.WriteString(out, text.String())
		return err
	}
}

func approvalCells(q aep.Approval) []string {
	local := func(at time.Time) string { return formatOrEmpty(at.Local(), "2006-01-02 15:04") }
	cells := []string{q.State, local(q.AskedAt), local(q.AnsweredAt), local(q.TakenAt), q.By, q.Option, q.Session, q.Key}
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
