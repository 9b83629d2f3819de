package breakdown

import (
	"encoding/csv"
	"regexp"
	"strconv"
	"strings"
	"time"
)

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
