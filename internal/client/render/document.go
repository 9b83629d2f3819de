package render

import (
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// indentation replaces a tab in a plan or a diff, where \t would hide the structure.
const indentation = "    "

// planRows returns the lines of a plan as prose, with the headings in bold.
func planRows(plan string) (rows []Row) {
	inCode := false
	for _, line := range documentLines(plan) {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			inCode = !inCode
		}
		row := Row{Mark: proseMark, Text: line}
		if !inCode && strings.HasPrefix(line, "#") {
			row.Style = Bold
		}
		rows = append(rows, row)
	}
	return rows
}

// diffRows returns a label and the lines of a diff.
func diffRows(diff string) []Row {
	lines := documentLines(diff)
	rows := []Row{{Text: "the change (" + units.Count(len(lines), "line") + "):"}}
	for _, line := range lines {
		rows = append(rows, Row{Style: diffStyle(line), Mark: diffMark, Text: line})
	}
	return rows
}

func diffStyle(line string) Style {
	switch {
	case strings.HasPrefix(line, "+"):
		return Green
	case strings.HasPrefix(line, "-"):
		return Red
	case strings.HasPrefix(line, "@@"), strings.HasPrefix(line, "***"):
		return Cyan
	}
	return Plain
}

func documentLines(text string) []string {
	return strings.Split(strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\t", indentation), "\n")
}

// Gist returns what one line can say of a prompt, not escaped. Of a plan it has only
// the first line. It leaves out a diff, and the model's description, which a line
// cannot set apart from the command.
func Gist(p aep.Prompt) string {
	if p.Format != aep.FormatMarkdown {
		return p.Before + p.Command
	}
	lines := documentLines(strings.TrimSpace(p.Command))
	return p.Before + strings.TrimLeft(lines[0], "# ") + " (" + units.Count(len(lines), "line") + ")"
}
