package timeline

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// TextOptions say how the text of a timeline looks.
type TextOptions struct {
	render.Options
	// All shows every event. Otherwise a run of more than fewAlike events of one
	// type is collapsed to its first, its last and a count.
	All bool
}

const (
	// fewAlike is the longest run of one type that is shown in full.
	fewAlike = 4
	// wideColumns is the least width at which times have milliseconds.
	wideColumns = 60
	// dateTime is the format of a session's start and end.
	dateTime = "2006-01-02 15:04:05.000"
)

// AppendText appends the timeline as lines of text, safe for a terminal.
func (t *Timeline) AppendText(dst []byte, o TextOptions) []byte {
	if o.Location == nil {
		o.Location = time.UTC
	}
	w := &writer{dst: dst, o: o, date: t.Start.In(o.Location).Format(time.DateOnly)}
	w.clock = "15:04:05.000"
	if o.Width > 0 && o.Width < wideColumns {
		w.clock = time.TimeOnly
	}
	w.head(t)
	w.nodes(t.Children, 0)
	w.foot(t)
	return w.dst
}

// writer writes the lines of one timeline.
type writer struct {
	dst   []byte
	o     TextOptions
	clock string // format of the time of day
	date  string // of the last time written
}

func (w *writer) line(draw func(f *flow)) {
	f := flow{pen: render.NewPen(w.dst, w.o.Width, w.o.Color), o: w.o.Options}
	draw(&f)
	w.dst = append(f.pen.End(), '\n')
}

// indent moves to the column of a node at depth.
func (w *writer) indent(f *flow, depth int) {
	column := len(w.clock) + 2*depth
	f.pen.Pad(column)
	f.indent = column + 2
}

func (w *writer) head(t *Timeline) {
	w.line(func(f *flow) {
		f.sentence(render.Plain, "session")
		f.word(render.Cyan, t.Session)
		f.word(render.Plain, "of "+strings.Join(t.Agents, ", "))
		f.sentence(render.Plain, t.Phrase())
	})
	w.line(func(f *flow) {
		words := []string{units.Count(t.Events, "event")}
		if !t.Start.IsZero() {
			words = append(words, t.Start.In(w.o.Location).Format(dateTime)+" to "+
				t.End.In(w.o.Location).Format(dateTime), render.FormatMillis(t.End.Sub(t.Start).Milliseconds()))
		}
		if t.Ended {
			words = append(words, "ended")
		} else {
			words = append(words, "still open")
		}
		f.sentence(render.Plain, strings.Join(words, ", "))
	})
}

// foot writes the totals and what was omitted.
func (w *writer) foot(t *Timeline) {
	var words []string
	for _, k := range []struct {
		kind Kind
		noun string
	}{
		{KindRun, "run"},
		{KindStep, "step"},
		{KindTool, "tool call"},
		{KindAttention, "question"},
		{KindDelegation, "delegation"},
		{KindCommand, "command"},
		{KindRestart, "restart"},
		{KindGap, "gap"},
	} {
		if text := total(t.Totals[k.kind], k.noun); text != "" {
			words = append(words, text)
		}
	}
	if t.Usage.Requests > 0 {
		words = append(words, t.Usage.text())
	}
	if t.Errors > 0 {
		words = append(words, units.Count(t.Errors, "error"))
	}
	if t.Repeated > 0 {
		words = append(words, units.Count(t.Repeated, "repetition")+" passed over")
	}
	if len(words) > 0 {
		w.line(func(f *flow) { f.sentence(render.Plain, strings.Join(words, ", ")) })
	}
	if t.LeftOut > 0 {
		text := fmt.Sprintf("%s left out: a timeline keeps the last %d events, within %d MiB (fixed limit)",
			units.Count(t.LeftOut, "earlier event"), maxEvents, maxTextBytes>>20)
		w.line(func(f *flow) { f.sentence(render.Plain, text) })
	}
}

// total formats one kind's total: 3 runs (1 failed, 2 finished).
func total(byStatus map[Status]int, noun string) string {
	var count int
	var parts []string
	for status, n := range byStatus {
		count += n
		if status != StatusNone {
			parts = append(parts, strconv.Itoa(n)+" "+statusWords(status))
		}
	}
	if count == 0 {
		return ""
	}
	slices.Sort(parts)
	if len(parts) == 0 {
		return units.Count(count, noun)
	}
	return fmt.Sprintf("%s (%s)", units.Count(count, noun), strings.Join(parts, ", "))
}

// nodes writes the nodes of one parent.
func (w *writer) nodes(nodes []*Node, depth int) {
	for at := 0; at < len(nodes); {
		n := nodes[at]
		alike := 1
		for at+alike < len(nodes) && !w.o.All && n.alike(nodes[at+alike]) {
			alike++
		}
		if alike <= fewAlike {
			w.node(n, depth)
			at++
			continue
		}
		w.node(n, depth)
		w.line(func(f *flow) {
			w.indent(f, depth)
			f.word(render.Dim, fmt.Sprintf("… %d more %s", alike-2, n.eventName()))
		})
		w.node(nodes[at+alike-1], depth)
		at += alike
	}
}

// alike reports whether two events may be collapsed.
func (n *Node) alike(m *Node) bool {
	return n.Kind == KindEvent && m.Kind == KindEvent && n.Name == m.Name && n.Severity == m.Severity &&
		n.By+m.By == "" && len(n.Children)+len(m.Children) == 0 && (n.Severity == "" || n.Severity == "debug")
}

// node writes a node and its children.
func (w *writer) node(n *Node, depth int) {
	if n.Kind == KindGap || n.Kind == KindRestart {
		w.line(func(f *flow) { w.marker(f, n, depth) })
		return
	}
	w.day(n)
	var below []render.Row
	w.line(func(f *flow) {
		if n.Start.IsZero() {
			f.word(render.Dim, "-")
		} else {
			f.word(render.Dim, n.Start.In(w.o.Location).Format(w.clock))
		}
		w.indent(f, depth)
		if n.Kind == KindEvent {
			eventLine(f, n)
		} else {
			below = spanLine(f, n)
		}
	})
	indent := len(w.clock) + 2*depth + 3
	if w.o.Width > 0 { // leave the text half of the line
		indent = max(min(indent, w.o.Width/2-2), 0)
	}
	w.dst = render.AppendRows(w.dst, w.o.Options, strings.Repeat(" ", indent)+"? ", below)
	w.nodes(n.Children, depth+1)
}

// day writes a line when the date changes.
func (w *writer) day(n *Node) {
	if n.Start.IsZero() {
		return
	}
	if date := n.Start.In(w.o.Location).Format(time.DateOnly); date != w.date {
		w.date = date
		w.line(func(f *flow) { f.word(render.Dim, "-- "+date+" --") })
	}
}

func (w *writer) marker(f *flow, n *Node, depth int) {
	w.indent(f, depth)
	if n.Kind == KindRestart {
		f.word(render.Magenta, "--- restart: epoch "+strconv.FormatInt(n.Epoch, 10)+" ---")
		return
	}
	said := ""
	if n.Announced && n.Missing > 0 {
		said = ", as the relay has said"
	}
	f.sentence(render.Yellow, "--- gap: "+n.Name+said+" ---")
}

func eventLine(f *flow, n *Node) {
	severity, _ := aep.ParseSeverity(n.Severity)
	_, style := render.Mark(severity)
	if n.Severity == "" {
		style = render.Plain
	}
	f.word(style, n.eventName())
	f.gist("", n.Detail)
}

// eventName is an event's type, or a shorter word for it.
func (n *Node) eventName() string {
	if n.Name == aep.TypeUsage {
		return "usage"
	}
	return n.Name
}

// spanLine writes kind, name, status, duration, outcome and detail. It returns the
// rows of a question that the line cannot show whole.
func spanLine(f *flow, n *Node) (below []render.Row) {
	f.word(render.Plain, string(n.Kind))
	f.word(render.Bold, n.Name)
	if words := statusWords(n.Status); words != "" {
		f.word(statusStyle(n.Status), words)
	}
	if n.DurationMillis != nil {
		f.word(render.Plain, render.FormatMillis(*n.DurationMillis))
	}
	if n.StartMissing {
		f.word(render.Yellow, "(start not seen)")
	}
	f.gist("-> ", n.Outcome)
	asks := n.Kind == KindAttention && n.Status == StatusOpen // a response must quote its ID
	if n.rows != nil && (n.Question != nil || !f.hasRoom("| "+n.Detail)) {
		if asks {
			return append(slices.Clip(n.rows), render.IDRow(n.ID))
		}
		return n.rows
	}
	if n.rows != nil {
		f.word(render.Plain, "| "+n.Detail)
	} else {
		f.gist("| ", n.Detail)
	}
	if asks {
		f.word(render.Dim, "id="+n.ID)
	}
	return nil
}

// statusWords returns a status's display text.
func statusWords(s Status) string {
	switch s {
	case StatusOpen:
		return "still open"
	case StatusUnended:
		return "no end seen"
	}
	return string(s)
}

func statusStyle(s Status) render.Style {
	switch s {
	case StatusFinished, StatusAnswered, StatusResolved, StatusAccepted:
		return render.Green
	case StatusFailed, StatusRejected:
		return render.Red
	case StatusOpen:
		return render.Cyan
	}
	return render.Yellow
}
