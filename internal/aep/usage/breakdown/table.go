package breakdown

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"math"
	"strconv"
	"strings"

	"github.com/rivo/uniseg"
)

// line has the cells of a table's line. Its remark follows the last column, where no name can imitate it.
type line struct {
	cells  []string
	remark string
}

func (a *Answer) table(rows iter.Seq[Row]) []byte {
	return align(a.lines(rows), len(a.By), "\n"+strings.Join(a.Notes(), "\n")+"\n")
}

// lines returns the head, the rows and the total.
func (a *Answer) lines(rows iter.Seq[Row]) iter.Seq[line] {
	currencies := a.currencies()
	reasons := a.reasonsByDay()
	return func(yield func(line) bool) {
		if !yield(line{cells: a.tableHead(currencies)}) {
			return
		}
		for row := range rows {
			var names []string
			for _, column := range a.By {
				names = append(names, cmp.Or(plain(row.name(column)), "-"))
			}
			isApproximate := row.Day != nil && reasons[*row.Day] != nil
			if !yield(line{a.appendFigures(names, row.Sum, currencies), remarkOn(row, isApproximate)}) {
				return
			}
		}
		total := make([]string, len(a.By))
		copy(total, []string{"TOTAL"})
		yield(line{cells: a.appendFigures(total, a.Total, currencies)})
	}
}

func (a *Answer) tableHead(currencies []string) (head []string) {
	for _, column := range a.By {
		head = append(head, strings.ToUpper(plain(column)))
	}
	head = append(head, "INPUT", "OUTPUT")
	for _, currency := range currencies {
		head = append(head, plain(currency))
	}
	if a.Total.TokensWithoutCost > 0 {
		head = append(head, "TOKENS WITHOUT COST")
	}
	return head
}

func (a *Answer) appendFigures(cells []string, s Sum, currencies []string) []string {
	cells = append(cells, grouped(s.InputTokens), grouped(s.OutputTokens))
	for _, currency := range currencies {
		cells = append(cells, costText(s, currency))
	}
	if a.Total.TokensWithoutCost > 0 {
		cells = append(cells, grouped(s.TokensWithoutCost))
	}
	return cells
}

func remarkOn(row Row, isApproximate bool) (remark string) {
	if isApproximate {
		remark += "  (approximate)"
	}
	if len(row.Folded) > 0 {
		remark += "  (folded: " + plain(strings.Join(row.Folded, ", ")) + ")"
	}
	return remark
}

// align writes lines that have equally many cells. So many columns are names, and the others
// align right. notes follow the lines.
func align(lines iter.Seq[line], names int, notes string) []byte {
	var widths []int
	count, size := 0, len(notes)
	for l := range lines {
		count++
		size += len(l.remark)
		if widths == nil {
			widths = make([]int, len(l.cells))
		}
		for i, text := range l.cells {
			width := uniseg.StringWidth(text)
			widths[i] = max(widths[i], width)
			size += max(len(text)-width, 0)
		}
	}
	for _, width := range widths {
		size += count * (width + len("  "))
	}
	var out bytes.Buffer
	out.Grow(size)
	for l := range lines {
		for i, text := range l.cells {
			padding := strings.Repeat(" ", widths[i]-uniseg.StringWidth(text))
			if i < names {
				l.cells[i] = text + padding
			} else {
				l.cells[i] = padding + text
			}
		}
		out.WriteString(strings.Join(l.cells, "  ") + l.remark + "\n")
	}
	out.WriteString(notes)
	return out.Bytes()
}

func costText(s Sum, currency string) string {
	cost, ok := s.Cost[currency]
	cents := int64(math.Round(cost * 100))
	switch {
	case !ok:
		return "-"
	case cents == 0 && cost > 0:
		return "<0.01"
	}
	return fmt.Sprintf("%s.%02d", grouped(cents/100), cents%100)
}

// grouped writes a number with commas.
func grouped(n int64) string {
	text := strconv.FormatInt(max(n, 0), 10)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
