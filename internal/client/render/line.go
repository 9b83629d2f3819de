package render

import (
	"bytes"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Options control a line's appearance. The zero value is plain, untruncated
// text in UTC.
type Options struct {
	// Color writes SGR sequences.
	Color bool
	// Width truncates a line to this many columns, with an ellipsis; 0 for no
	// limit.
	Width int
	// Location is the time zone; nil means UTC.
	Location *time.Location
	// ShowFleet starts an event's line with its fleet; see ParseWithFleet.
	ShowFleet bool
}

// Minimum column widths. Longer names are shortened only to keep the summary
// visible, because users copy them into the next command.
const (
	timeColumns    = len("15:04:05.000")
	fleetColumns   = 12
	sessionColumns = 12
	agentColumns   = 12
	typeColumns    = 20
)

// Line appends one line about an event to dst, without a line end: time of
// day, severity (D I N W E C), session, agent, type, run and step, and the
// summary. A narrow terminal gets fewer fields, but always type and summary.
// text is the event's JSON, borrowed until return; what is no JSON
// object is shown as it is. It never fails and the line is safe for a terminal
// (RENDER-1 to RENDER-4). Any goroutine.
func Line(dst, text []byte, o Options) []byte {
	e, ok := ParseWithFleet(text, o.ShowFleet)
	if !ok {
		return Fit(dst, o, nil, Field{Style: Alarm, Text: "not an event:"}, Field{Text: strings.TrimSpace(string(text))})
	}
	return e.line(dst, o, e.Summary())
}

// Lines is Line with a line end, except that a question which one line cannot
// show whole follows in lines of its own.
func Lines(dst, text []byte, o Options) []byte {
	e, ok := ParseWithFleet(text, o.ShowFleet)
	switch {
	case !ok:
		return append(Line(dst, text, o), '\n')
	case e.Type != QuestionType:
		return append(e.line(dst, o, e.Summary()), '\n')
	}
	rows, brief := e.Question()
	if summary := e.Summary(); brief {
		if line := e.line(dst, o, summary); bytes.Contains(line[len(dst):], []byte(Escape(summary))) {
			return append(line, '\n')
		}
	}
	return AppendRows(append(e.line(dst, o, e.Phrase()), '\n'), o, "  ? ", append(rows, IDRow(e.ID)))
}

func (e Event) line(dst []byte, o Options, gist string) []byte {
	at := Field{Dim, clock(e, o.Location), timeColumns, Medium}
	if !o.Fits(Wide) {
		at.Text, _, _ = strings.Cut(at.Text, ".")
		at.Columns = len(time.TimeOnly)
	}
	mark, style := Mark(e.Severity)
	typeStyle := style
	if style == Plain || style == Dim {
		typeStyle = Bold
	}
	return Fit(dst, o, []Field{
		{Bold, e.Fleet, fleetColumns, 0}, // first, so that no text of the publisher can pass for it
		at,
		{style, mark, 1, 0},
		{Cyan, dash(e.Session), sessionColumns, Medium},
		{Magenta, dash(e.Agent), agentColumns, Wide},
		{typeStyle, dash(e.Type), typeColumns, 0},
		{Dim, slash(e.Run, e.Step), 0, Wide},
	}, Field{Text: gist})
}

// clock returns the time of day, or the raw text of an invalid time.
func clock(e Event, location *time.Location) string {
	if e.Time.IsZero() {
		text := []rune(e.TimeText[:min(len(e.TimeText), 4*timeColumns)])
		return dash(string(text[:min(len(text), timeColumns)]))
	}
	if location == nil {
		location = time.UTC
	}
	return e.Time.In(location).Format("15:04:05.000")
}

// Mark returns the letter and the style of a severity.
func Mark(s aep.Severity) (string, Style) {
	switch s {
	case aep.SeverityDebug:
		return "D", Dim
	case aep.SeverityNotice:
		return "N", Green
	case aep.SeverityWarning:
		return "W", Yellow
	case aep.SeverityError:
		return "E", Red
	case aep.SeverityCritical:
		return "C", Alarm
	}
	return "I", Plain
}
