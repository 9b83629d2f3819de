package breakdown

import (
	"bytes"
	"cmp"
	"encoding/json"
	"iter"
	"slices"

	"github.com/sluice-relay/sluice/internal/lib/bulkjson"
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

// FormatOf returns the format that a query's parameter names, which may be unknown.
func FormatOf(parameter string) Format { return cmp.Or(Format(parameter), JSON) }

// ContentType returns "" for an unknown format.
func (f Format) ContentType() string {
	return map[Format]string{JSON: "application/json", CSV: "text/csv; charset=utf-8", Table: "text/plain; charset=utf-8"}[f]
}

// Text returns the answer in a format.
func (a *Answer) Text(f Format) []byte { return a.write(f, slices.Values(a.Rows), 0) }

// write takes rows in place of the answer's own, and may read them twice. rowBytes is their
// size as JSON, or 0. With it, the text gets its room at once: a buffer that doubles would need up
// to three times as much memory as the largest report (R4480).
func (a *Answer) write(f Format, rows iter.Seq[Row], rowBytes int) []byte {
	switch f {
	case CSV:
		return a.csv(rows, rowBytes)
	case Table:
		return a.table(rows)
	}
	return a.json(rows, rowBytes)
}

func (a *Answer) json(rows iter.Seq[Row], rowBytes int) []byte {
	const opening = `"rows":[` // no string can contain this, because its quotes are escaped
	frame := *a
	frame.Rows = []Row{}
	text, _ := json.Marshal(frame) // its numbers are finite
	before, after, _ := bytes.Cut(text, []byte(opening))
	var out bytes.Buffer
	out.Grow(len(text) + rowBytes + len("\n"))
	out.Write(before)
	out.WriteString(opening)
	separator := ""
	for row := range rows {
		text, _ := bulkjson.Marshal(row)
		out.WriteString(separator)
		out.Write(text)
		separator = ","
	}
	out.Write(after)
	out.WriteByte('\n')
	return out.Bytes()
}

func plain(text string) string { return termsafe.Replace(text, '?') }
