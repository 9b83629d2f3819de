package sessions

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	maxCellColumns  = 48 // a longer cell does not widen its column
	minEventColumns = 32 // with less room, the last event gets its own line
)

var stateStyles = map[string]render.Style{"active": render.Green, "waiting": render.Yellow, "ended": render.Dim}

// row holds a session's cells, except for the last event.
type row [5]string

var heading = row{"SESSION", "AGENT", "STATE", "QUESTIONS", "AGE"}

// AppendTable appends the list as a table with each session's open questions
// below it. Session names and question IDs are never cut, because other
// commands need them. Ages are relative to now. A fleet other than the default
// follows the agent.
func (l List) AppendTable(dst []byte, o render.Options, now time.Time) []byte {
	t := table{dst: dst, o: o}
	t.measure(heading)
	rows, gists := make([]row, len(l.Sessions)), make([]string, len(l.Sessions))
	for i, s := range l.Sessions {
		last, _ := render.Parse(s.LastEvent)
		rows[i] = row{s.Name, s.Agent, s.State, strconv.Itoa(s.OpenQuestions), age(last.Time, now)}
		if s.Fleet != "" {
			rows[i][1] += " (" + s.Fleet + ")"
		}
		gists[i] = cmp.Or(last.Type, "-")
		if summary := last.Summary(); summary != "" {
			gists[i] += " " + summary
		}
		t.measure(rows[i])
	}
	if t.fits() {
		t.row(render.Bold, heading, "LAST EVENT")
	}
	for i, s := range l.Sessions {
		t.row(stateStyles[s.State], rows[i], gists[i])
		t.questions(s)
	}
	return t.dst
}

type table struct {
	dst    []byte
	o      render.Options
	widths [len(heading)]int
}

func (t *table) measure(r row) {
	for i, cell := range r {
		t.widths[i] = max(t.widths[i], min(render.Columns(cell), maxCellColumns))
	}
}

// fits reports whether a line has room for the cells.
func (t *table) fits() bool {
	total := 0
	for _, width := range t.widths {
		total += width + 2
	}
	return t.o.Width == 0 || total <= t.o.Width
}

// row writes a session on one, two or three lines, depending on the width.
func (t *table) row(style render.Style, r row, gist string) {
	if !t.fits() {
		t.line(0, style, r[0])
		t.line(t.o.Width, render.Plain, "  "+r[2]+"  "+r[4]+"  "+r[1])
		t.line(t.o.Width, render.Plain, "  "+gist)
		return
	}
	var cells string
	for i, cell := range r {
		cells += cell + strings.Repeat(" ", max(t.widths[i]-render.Columns(cell), 0)+2)
	}
	if t.o.Width == 0 || render.Columns(cells)+minEventColumns <= t.o.Width {
		t.line(t.o.Width, style, cells+gist)
		return
	}
	t.line(0, style, strings.TrimRight(cells, " "))
	t.line(t.o.Width, render.Plain, "  "+gist)
}

func (t *table) questions(s Session) {
	hidden := s.OpenQuestions
	for _, text := range s.Questions {
		if q, ok := render.Parse(text); ok {
			hidden--
			// Never cut: the user may be about to approve this command.
			t.line(0, render.Plain, "  ? "+strings.TrimSuffix(q.Summary(), " id="+q.ID))
			for _, field := range q.Data.List("fields") {
				if object, ok := field.(map[string]any); ok {
					t.field(object)
				}
			}
			t.line(0, render.Dim, "    id="+q.ID)
		}
	}
	if hidden > 0 {
		t.line(t.o.Width, render.Dim, fmt.Sprintf("  ? %d more: see sluice timeline", hidden))
	}
}

// field writes a form's field and its choices, with the IDs that an answer needs.
func (t *table) field(f render.Payload) {
	traits := f.Text("type")
	for _, name := range []string{"multi", "required"} {
		if f.Text(name) == "true" {
			traits += ", " + name
		}
	}
	t.line(t.o.Width, render.Plain, fmt.Sprintf("    field %s (%s): %s", f.Text("id"), traits, f.Text("label")))
	for _, choice := range f.List("choices") {
		if object, ok := choice.(map[string]any); ok {
			c := render.Payload(object)
			t.line(t.o.Width, render.Plain, "      "+c.Text("id")+": "+c.Text("label"))
		}
	}
}

func (t *table) line(width int, style render.Style, text string) {
	p := render.NewPen(t.dst, width, t.o.Color)
	p.Put(style, text)
	t.dst = append(p.End(), '\n')
}

// age formats the time since at in its largest unit.
func age(at, now time.Time) string {
	const day = 24 * time.Hour
	switch d := max(now.Sub(at), 0); {
	case at.IsZero():
		return "-"
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < day:
		return fmt.Sprintf("%dh", d/time.Hour)
	default:
		return fmt.Sprintf("%dd", d/day)
	}
}
