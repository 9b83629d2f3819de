package sessions

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// minDoingColumns is what optional columns must leave for the last one.
const minDoingColumns = 34

// column is one column of a screen.
type column struct {
	title      string
	maxColumns int // a longer cell is cut, unless the screen has room to spare
	cell       func(s *Session, now time.Time) string
}

// columns are in the order of importance. The first three always appear.
var columns = [...]column{
	{"STATE", 7, func(s *Session, _ time.Time) string { return s.ShownState() }},
	{"FOR", 4, func(s *Session, now time.Time) string { return age(s.Since, now) }},
	{"SESSION", 16, func(s *Session, _ time.Time) string { return s.shortName() }},
	{"PROJECT", 11, func(s *Session, _ time.Time) string { return s.Project }},
	{"FLEET", 10, func(s *Session, _ time.Time) string { return s.Fleet }},
	{"COST", 10, func(s *Session, _ time.Time) string { return s.bound(money(s.Usage.Cost, s.Usage.Currency)) }},
	{"PERSON", 10, func(s *Session, _ time.Time) string { return s.Person }},
	{"HOST", 12, func(s *Session, _ time.Time) string { return s.Host }},
	{"AGENT", 12, func(s *Session, _ time.Time) string { return s.Agent }},
	{"TOKENS", 7, func(s *Session, _ time.Time) string { return s.bound(count(s.Usage.tokens())) }},
}

const (
	fixedColumns  = 3
	sessionColumn = 2
)

// Screen returns at most height lines, each at most o.Width columns wide: a
// summary, and a table with one line for each session that has room. It returns
// nil until there is a snapshot or an outage to show.
func (v *View) Screen(o render.Options, height int, now time.Time) (lines []string) {
	put := func(style render.Style, text string) { lines = append(lines, styled(o, style, text)) }
	rows := v.Shown()
	switch {
	case v.outage != "" && len(rows) > 0:
		put(render.Alarm, "OUT OF DATE: "+v.outage)
	case v.outage != "":
		put(render.Alarm, v.outage)
	case v.rows == nil:
	case len(rows) == 0:
		put(render.Plain, "No sessions yet. They appear here as agents publish events.")
	default:
		put(render.Plain, plural(len(rows))+": "+byState(rows)+totals(rows))
	}
	if len(rows) == 0 {
		return lines
	}
	shown := rows
	if len(rows) > height-2 {
		shown = rows[:max(height-3, 0)]
	}
	now = now.Add(v.ahead)
	widths := layOut(shown, o.Width, now)
	lines = append(lines, tableLine(o, render.Bold, widths, func(c column) string { return c.title }, "DOING"))
	for _, s := range shown {
		style := stateStyles[s.ShownState()]
		if v.outage != "" || s.silent() {
			style = render.Dim
		}
		lines = append(lines, tableLine(o, style, widths, func(c column) string { return c.cell(s, now) }, s.doing()))
	}
	if rest := rows[len(shown):]; len(rest) > 0 {
		put(render.Dim, fmt.Sprintf("and %d more: %s", len(rest), byState(rest)))
	}
	return lines[:min(len(lines), max(height, 1))]
}

// layOut returns the width of each column, 0 for one that is empty or has no room.
func layOut(rows []*Session, width int, now time.Time) (widths [len(columns)]int) {
	spare, longestName := width-minDoingColumns, 0
	for i, c := range columns {
		longest := 0
		for _, s := range rows {
			longest = max(longest, render.Columns(c.cell(s, now)))
		}
		if i == sessionColumn {
			longestName = longest
		}
		w := max(min(longest, c.maxColumns), len(c.title))
		if i < fixedColumns || (longest > 0 && w+2 <= spare) {
			widths[i], spare = w, spare-w-2
		} else if longest > 0 {
			return widths
		}
	}
	widths[sessionColumn] = max(widths[sessionColumn], min(longestName, widths[sessionColumn]+spare/2))
	return widths
}

func tableLine(o render.Options, style render.Style, widths [len(columns)]int, cell func(column) string, last string) string {
	var line strings.Builder
	for i, width := range widths {
		if width > 0 {
			text, end := cmp.Or(cell(columns[i]), "-"), ""
			if runes := []rune(text); i == sessionColumn && render.Columns(text) > width {
				// Commands take the start of a name, and an agent's sessions often differ at the end.
				end = render.Escape(string(runes[max(len(runes)-2, 0):]))
			}
			text = styled(render.Options{Width: max(width-render.Columns(end), 1)}, render.Plain, text) + end
			line.WriteString(text + strings.Repeat(" ", max(width-render.Columns(text), 0)+2))
		}
	}
	return styled(o, style, strings.TrimRight(line.String()+last, " "))
}

func styled(o render.Options, style render.Style, text string) string {
	p := render.NewPen(nil, o.Width, o.Color)
	p.Put(style, text)
	return string(p.End())
}

// Line describes a change in one line that is never cut. It returns "" if the
// line would say nothing new.
func (c Change) Line() string {
	if c.New == nil {
		return c.Old.line("removed", "")
	}
	line := c.New.stateLine()
	if c.Old != nil && line == c.Old.stateLine() {
		return ""
	}
	return line
}

func (s *Session) stateLine() string {
	state, note := s.pipedState()
	return joinWords(s.line(state, s.doing()), note)
}

func (s *Session) line(state, doing string) string {
	text := strings.TrimSpace(fmt.Sprintf("%-7s %s %s", state, s.Name, s.Phrase()))
	if s.Fleet != "" {
		text += " (" + s.Fleet + ")"
	}
	if doing != "" {
		text += ": " + doing
	}
	return render.Escape(text)
}

// doing returns what a session asks or works on, not escaped. Warnings come
// first, where no cut removes them.
func (s *Session) doing() string {
	var words []string
	add := func(wanted bool, text string) {
		if wanted && text != "" {
			words = append(words, text)
		}
	}
	add(s.silent(), "(not heard from)")
	add(s.Incomplete, "(may lack events)")
	if open := s.staleLast(); len(open) > 0 {
		p, others := aep.ReadPrompt(open[0].Data), s.OpenQuestions-len(s.Questions)+len(open)-1
		add(s.isStale(open[0]) && s.ShownState() != "stale", "(stale)")
		add(others > 0, fmt.Sprintf("(1 of %d)", others+1))
		add(s.inConflict(open[0]), "(conflict)")
		add(p.Incomplete, "(incomplete)")
		p.Before = strings.TrimPrefix(p.Before, "Permission requested: ") // leaves more of the command
		add(true, cmp.Or(render.Gist(p), open[0].Data.Text("kind"), "a question"))
		add(true, s.keptNote())
	} else if s.OpenQuestions > 0 {
		add(true, "a question")
	} else {
		add(true, s.Tool)
		add(true, s.remarks())
		add(s.Label != "", "["+s.Label+"]")
	}
	return strings.Join(words, " ")
}

func plural(sessions int) string {
	if sessions == 1 {
		return "1 session"
	}
	return fmt.Sprint(sessions, " sessions")
}

// byState counts rows, such as "2 waiting, 5 active".
func byState(rows []*Session) string {
	counts := map[string]int{}
	for _, s := range rows {
		counts[s.ShownState()]++
	}
	var parts []string
	for _, state := range shownStates {
		if counts[state] > 0 {
			parts = append(parts, fmt.Sprint(counts[state], " ", state))
		}
	}
	return strings.Join(parts, ", ")
}

// totals returns the cost in each currency and the tokens, each after a semicolon.
func totals(rows []*Session) (text string) {
	tokens, costs := 0.0, map[string]float64{}
	lead := "; "
	for _, s := range rows {
		if s.Incomplete {
			lead = "; at least "
		}
		tokens += s.Usage.tokens()
		costs[s.Usage.Currency] += s.Usage.Cost
	}
	for _, currency := range slices.Sorted(maps.Keys(costs)) {
		if costs[currency] > 0 {
			text += lead + money(costs[currency], currency)
		}
	}
	if tokens > 0 {
		text += lead + count(tokens) + " tokens"
	}
	return text
}

// bound marks an amount of an incomplete session as a lower bound.
func (s *Session) bound(amount string) string {
	if s.Incomplete && amount != "" {
		return "≥" + amount
	}
	return amount
}

func (u Usage) tokens() float64 { return float64(u.InputTokens) + float64(u.OutputTokens) }

func money(amount float64, currency string) string {
	switch {
	case amount == 0:
		return ""
	case currency == "USD":
		return fmt.Sprintf("$%.2f", amount)
	}
	return strings.TrimSpace(fmt.Sprintf("%.2f %s", amount, currency))
}

// count returns a number in at most five columns, "" for 0.
func count(n float64) string {
	switch {
	case n == 0:
		return ""
	case n < 1e4:
		return fmt.Sprintf("%.0f", n)
	case n < 1e7:
		return fmt.Sprintf("%.0fk", n/1e3)
	case n < 1e10:
		return fmt.Sprintf("%.0fM", n/1e6)
	}
	return fmt.Sprintf("%.0fG", n/1e9)
}
