package results

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// maxColumns is how many measures fit side by side. A table with more, and few rows, is transposed.
const maxColumns = 7

// unmeasured stands for a missing figure where an empty cell could be overlooked.
const unmeasured = "unmeasured"

// Markdown returns the report. It links the plots as files beside it.
func (r *Run) Markdown() string {
	var page strings.Builder
	for i, b := range r.Benchmarks {
		if i > 0 {
			page.WriteByte('\n')
		}
		fmt.Fprintf(&page, "# %s\n\n%s. The run took %v.\n", inline(b.Title), r.about(), r.Took)
		if r.Suite == Quick {
			page.WriteString("\nThis was a smoke test. Ignore its figures.\n")
		}
		paragraph(&page, b.Method)
		paragraph(&page, "A figure is the median of the rounds, with their range in brackets. Ratios are computed within each round.")
		b.writeGoals(&page)
		b.writeTables(&page)
		for _, p := range b.Plots {
			if p.svg(b) != nil {
				paragraph(&page, "!["+inline(p.Title)+"]("+p.File+")")
			}
		}
		b.writeNotes(&page)
		b.writeOverview(&page)
	}
	return page.String()
}

// about says what was measured, and where.
func (r *Run) about() string {
	text := r.Machine.String()
	if r.Revision != "" {
		text = "Revision " + r.Revision + " on " + text
	}
	if r.Distance != "" {
		text += "; " + r.Distance
	}
	return inline(text)
}

func paragraph(page *strings.Builder, text string) {
	if text != "" {
		page.WriteString("\n" + text + "\n")
	}
}

func (b *Benchmark) writeGoals(page *strings.Builder) {
	g := grid{labels: 1, rows: [][]string{{"What", "Figure", "The other", "Ratio", "Goal", "Met in"}}}
	for _, goal := range b.Goals {
		own, other := b.Series(goal.Of, goal.Measure), goal.best(b)
		unit := goal.Measure.Unit
		figure := own
		row := []string{goal.Title, own.Text(unit), other.Text(unit), "", "", ""}
		if len(goal.Against) > 0 {
			figure, unit = own.Over(other), Factor
			row[3] = figure.Text(unit)
		}
		if goal.Limit != "" {
			row[4] = string(goal.Limit) + " " + unit.Text(goal.Bound)
			row[5] = fmt.Sprintf("%d of %d rounds", goal.met(figure), len(figure))
		}
		if len(figure) > 0 {
			g.rows = append(g.rows, row)
		}
	}
	if len(g.rows) > 1 {
		paragraph(page, "## Summary")
		g.write(page)
	}
}

func (b *Benchmark) writeTables(page *strings.Builder) {
	tables := b.Tables
	if len(tables) == 0 {
		tables = []Table{{}}
	}
	for _, t := range tables {
		grids := t.grids(b)
		if len(grids) == 0 {
			continue
		}
		paragraph(page, "## "+inline(cmp.Or(t.Title, "Figures")))
		paragraph(page, t.Note)
		for _, g := range grids {
			g.write(page)
		}
	}
}

// grids returns one grid for each set of measures that the table's loads have.
func (t Table) grids(b *Benchmark) (grids []grid) {
	var heads [][]Measure
	for _, k := range b.keys(t.Loads) {
		measures := t.Measures
		if len(measures) == 0 {
			measures = b.measures(k.Load)
		}
		head, row := t.row(b, k, measures)
		if strings.Join(row[2:], "") == "" {
			continue
		}
		i := slices.IndexFunc(heads, func(h []Measure) bool { return slices.Equal(h, measures) })
		if i < 0 {
			i = len(grids)
			heads = append(heads, measures)
			grids = append(grids, grid{labels: 2, rows: [][]string{head}})
		}
		grids[i].rows = append(grids[i].rows, row)
	}
	for i := range grids {
		if len(b.Servers) == 1 {
			grids[i].dropColumn(1)
			grids[i].labels--
		}
		grids[i].fit()
	}
	return grids
}

// row returns the cells of one server under one load, and their heads.
func (t Table) row(b *Benchmark, k Key, measures []Measure) (head, row []string) {
	head, row = []string{"Load", "Server"}, []string{k.Load, b.server(k.Server).Title}
	against := Key{cmp.Or(t.Against.Load, k.Load), cmp.Or(t.Against.Server, k.Server)}
	for _, m := range measures {
		own := b.Series(k, m)
		head, row = append(head, m.Name), append(row, own.Text(m.Unit))
		if !slices.Contains(t.Ratios, m) {
			continue
		}
		ratio := ""
		if k != against {
			ratio = own.Over(b.Series(against, m)).Text(Factor)
		}
		reference := cmp.Or(t.Against.Load, b.server(t.Against.Server).Title)
		head, row = append(head, m.Name+" against "+reference), append(row, ratio)
	}
	return head, row
}

// writeNotes lists what was left out or went wrong (RESULTS-3).
func (b *Benchmark) writeNotes(page *strings.Builder) {
	var notes []string
	disturbed := 0
	for _, s := range b.Samples {
		if s.Note != "" {
			notes = append(notes, inline(fmt.Sprintf("- %s, %s, round %d: %s", s.Load, b.server(s.Server).Title, s.Round, s.Note)))
		}
		if s.Stolen > MaxStolen {
			disturbed++
		}
	}
	if disturbed > 0 {
		notes = append(notes, fmt.Sprintf("- The hypervisor took over %.0f %% of the time in %d of %d samples.", 100*MaxStolen, disturbed, len(b.Samples)))
	}
	if len(notes) > 0 {
		paragraph(page, "## Notes")
		paragraph(page, strings.Join(notes, "\n"))
	}
}

// writeOverview has only the medians, since the tables above it have their ranges.
func (b *Benchmark) writeOverview(page *strings.Builder) {
	if len(b.Overview) == 0 {
		return
	}
	head := []string{""}
	for _, s := range b.Servers {
		head = append(head, b.server(s.Name).Title)
	}
	g := grid{labels: 1, rows: [][]string{head}}
	for _, r := range b.Overview {
		row := []string{r.Title}
		for _, s := range b.Servers {
			row = append(row, r.cell(b, s.Name))
		}
		g.rows = append(g.rows, row)
	}
	paragraph(page, "## Overview")
	g.write(page)
}

// cell has no figure for a server that was overloaded in any round, since the other rounds would flatter it.
func (r Row) cell(b *Benchmark, server string) string {
	k := Key{r.Load, server}
	if slices.ContainsFunc(b.Samples, func(s Sample) bool { return s.Key == k && s.Overloaded }) {
		return "does not keep up"
	}
	if figure := b.Series(k, r.Measure); len(figure) > 0 {
		return r.Measure.Unit.Text(figure.Median())
	}
	return cmp.Or(r.Words[server], unmeasured)
}

// grid is a Markdown table. Its first row has the heads, and its first columns the labels.
type grid struct {
	labels int
	rows   [][]string
}

// fit transposes a grid that is too wide, if that makes it narrower.
func (g *grid) fit() {
	g.dropEmptyColumns()
	figures := len(g.rows[0]) - g.labels
	if figures <= maxColumns || len(g.rows)-1 >= figures {
		return
	}
	turned := make([][]string, 1+figures)
	for _, row := range g.rows {
		turned[0] = append(turned[0], strings.Join(row[:g.labels], ", "))
		for i, cell := range row[g.labels:] {
			turned[1+i] = append(turned[1+i], cell)
		}
	}
	turned[0][0] = "Measure"
	g.labels, g.rows = 1, turned
}

func (g *grid) dropEmptyColumns() {
	for column := len(g.rows[0]) - 1; column >= g.labels; column-- {
		if !slices.ContainsFunc(g.rows[1:], func(row []string) bool { return row[column] != "" }) {
			g.dropColumn(column)
		}
	}
}

func (g *grid) dropColumn(column int) {
	for i, row := range g.rows {
		g.rows[i] = slices.Delete(row, column, column+1)
	}
}

func (g *grid) write(page *strings.Builder) {
	g.dropEmptyColumns()
	page.WriteByte('\n')
	for i, row := range g.rows {
		for _, cell := range row {
			page.WriteString("| " + strings.ReplaceAll(inline(cell), "|", `\|`) + " ")
		}
		page.WriteString("|\n")
		if i == 0 {
			page.WriteString(strings.Repeat("|---", g.labels) + strings.Repeat("|--:", len(row)-g.labels) + "|\n")
		}
	}
}

// inline puts a text on one line, and keeps it from being read as HTML.
func inline(text string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "<", "&lt;")
}
