package breakdown

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/rivo/uniseg"
)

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

func (a *Answer) table() []byte {
	currencies, hasUnpriced := a.currencies(), a.Total.TokensWithoutCost > 0
	var head []string
	for _, column := range a.By {
		head = append(head, strings.ToUpper(plain(column)))
	}
	head = append(head, "INPUT", "OUTPUT")
	for _, currency := range currencies {
		head = append(head, plain(currency))
	}
	if hasUnpriced {
		head = append(head, "TOKENS WITHOUT COST")
	}
	rows := [][]string{head}
	add := func(cells []string, s Sum) {
		cells = append(cells, grouped(s.InputTokens), grouped(s.OutputTokens))
		for _, currency := range currencies {
			cells = append(cells, costText(s, currency))
		}
		if hasUnpriced {
			cells = append(cells, grouped(s.TokensWithoutCost))
		}
		rows = append(rows, cells)
	}
	for _, row := range a.Rows {
		var names []string
		for _, column := range a.By {
			names = append(names, cmp.Or(plain(row.name(column)), "-"))
		}
		add(names, row.Sum)
	}
	total := make([]string, len(a.By))
	copy(total, []string{"TOTAL"})
	add(total, a.Total)
	return []byte(align(rows, len(a.By)) + "\n" + strings.Join(a.Notes(), "\n") + "\n")
}

// align writes rows that have equally many cells. So many columns are names, and the others
// align right.
func align(rows [][]string, names int) string {
	widths := make([]int, len(rows[0]))
	for _, cells := range rows {
		for i, text := range cells {
			widths[i] = max(widths[i], uniseg.StringWidth(text))
		}
	}
	var out strings.Builder
	for _, cells := range rows {
		for i, text := range cells {
			padding := strings.Repeat(" ", widths[i]-uniseg.StringWidth(text))
			if i < names {
				cells[i] = text + padding
			} else {
				cells[i] = padding + text
			}
		}
		out.WriteString(strings.Join(cells, "  ") + "\n")
	}
	return out.String()
}

// grouped writes a number with commas.
func grouped(n int64) string {
	text := strconv.FormatInt(max(n, 0), 10)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
