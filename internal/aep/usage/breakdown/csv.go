package breakdown

import (
	"bytes"
	"encoding/csv"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/tabular"
)

// csv writes the answer as CSV. That format has no place for notes, so extra columns say which
// rows are approximate because of the time zone, and which have names merged into "other".
// These columns come last, and only in an answer that needs them (R2644).
func (a *Answer) csv(rows iter.Seq[Row], rowBytes int) []byte {
	var out bytes.Buffer
	out.Grow(rowBytes)       // a row is nearly always shorter than as JSON
	w := csv.NewWriter(&out) // writing into memory does not fail
	currencies := a.currencies()
	_ = w.Write(a.csvHead(currencies))
	reasons := a.reasonsByDay()
	unsaid := maps.Clone(reasons)
	for row := range rows {
		day := row.name(columns[byDay])
		_ = w.Write(a.csvRecord(row, currencies, reasons[day]))
		delete(unsaid, day)
	}
	for _, day := range slices.Sorted(maps.Keys(unsaid)) { // all its usage may count under its neighbour
		_ = w.Write(a.csvRecord(Row{Day: &day}, currencies, reasons[day]))
	}
	w.Flush()
	return out.Bytes()
}

func (a *Answer) csvHead(currencies []string) (head []string) {
	for _, column := range a.By {
		head = append(head, tabular.CSVCell(column))
	}
	head = append(head, "input_tokens", "output_tokens", "tokens_without_cost")
	for _, currency := range currencies {
		head = append(head, tabular.CSVCell("cost_"+currency))
	}
	head = append(head, "complete_since")
	if a.Zone != "" {
		head = append(head, "tz", "approximate")
	}
	if len(a.Folded) > 0 {
		head = append(head, "folded")
	}
	return head
}

func (a *Answer) csvRecord(row Row, currencies, reasons []string) (record []string) {
	for _, column := range a.By {
		record = append(record, tabular.CSVCell(row.name(column)))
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
	record = append(record, a.CompleteSince.UTC().Format(time.RFC3339))
	if a.Zone != "" {
		record = append(record, tabular.CSVCell(a.Zone), tabular.CSVCell(strings.Join(reasons, " ")))
	}
	if len(a.Folded) > 0 {
		record = append(record, tabular.CSVCell(strings.Join(row.Folded, " ")))
	}
	return record
}
