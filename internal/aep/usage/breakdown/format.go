package breakdown

import (
	"encoding/json"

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

func plain(text string) string { return termsafe.Replace(text, '?') }
