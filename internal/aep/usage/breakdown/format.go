package breakdown

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/rivo/uniseg"

	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Format is a way to write an answer.
type Format string

// The formats.
const (
	JSON  Format = "json"
	CSV   Format = "csv"
	Table Format = "table"
)

// ContentType returns "" for an unknown format.
func (f Format) ContentType() string {
	return map[Format]string{JSON: "application/json", CSV: "text/csv; charset=utf-8", Table: "text/plain; charset=utf-8"}[f]
}

// Text returns the answer in a format.
func (a *Answer) Text(f Format) []byte {
	switch f {
	case CSV:
		return a.csv()
	case Table:
		return a.table()
	}
	text, _ := json.Marshal(a) // its numbers are finite
	return append(text, '\n')
}

// Notes returns the sentences that a reader of the numbers needs. They are safe for a terminal.
func (a *Answer) Notes() (notes []string) {
	period := fmt.Sprintf("UTC days from %s to %s; complete since %s.", a.Since, a.Until, a.CompleteSince.UTC().Format(time.DateTime))
	notes = append(notes, plain(period))
	if n := a.Total.TokensWithoutCost; n > 0 {
		notes = append(notes, grouped(n)+" tokens have no cost: their agents report none, and Sluice has no price list.")
	}
	if a.Outdated != "" {
		notes = append(notes, "The totals may be old: "+plain(a.Outdated)+".")
	}
	return notes
}

func plain(text string) string { return termsafe.Replace(text, '?') }

// formula matches the start of a formula, also behind what a spreadsheet of another
// language takes for the end of a cell.
var formula = regexp.MustCompile(`(^|[;,])([\pZ"]*[-+=@－＋＝＠])`)

// cell makes a name text for a spreadsheet (R2312).
func cell(name string) string { return formula.ReplaceAllString(plain(name), "$1'$2") }

func (a *Answer) csv() []byte {
	var records [][]string
	var head []string
	for _, column := range a.By {
		head = append(head, cell(column))
	}
	head = append(head, "input_tokens", "output_tokens", "tokens_without_cost")
	currencies := a.currencies()
	for _, currency := range currencies {
		head = append(head, cell("cost_"+currency))
	}
	records = append(records, append(head, "complete_since"))
	for _, row := range a.Rows {
		var record []string
		for _, column := range a.By {
			record = append(record, cell(row.name(column)))
		}
		for _, n := range []int64{row.InputTokens, row.OutputTokens, row.TokensWithoutCost} {
			record = append(record, strconv.FormatInt(n, 10))
		}
		for _, currency := range currencies {
			text := ""
			if cost, ok := row.Cost[currency]; ok {
				text = strconv.FormatFloat(cost, 'f', -1, 64)
			}
			record = append(record, text)
		}
		records = append(records, append(record, a.CompleteSince.UTC().Format(time.RFC3339)))
	}
	var out strings.Builder
	_ = csv.NewWriter(&out).WriteAll(records) // into memory
	return []byte(out.String())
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
