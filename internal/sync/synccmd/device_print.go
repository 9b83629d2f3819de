package synccmd

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// Minimum column widths.
const (
	rowTimeColumns  = len("2026-01-02T15:04:05.000Z")
	rowTableColumns = 10
	rowIDColumns    = 16
)

// maxShownRow is how many bytes of a row are rendered on a terminal.
const maxShownRow = 4 << 10

// rowJSON is a row as --json prints it.
type rowJSON struct {
	Change  int64           `json:"change,omitempty"`
	Table   string          `json:"table"`
	ID      string          `json:"id"`
	HLC     string          `json:"hlc"`
	Schema  int             `json:"schemaVersion,omitempty"` // omitted for 1
	Deleted bool            `json:"deleted,omitempty"`
	Row     json.RawMessage `json:"row,omitempty"`
}

// rowPrinter returns a function that formats a row, including the newline. Its
// result is valid until the next call. With change, JSON includes the change
// number. With asJSON, it prepares r.out for JSON.
func (r *deviceRun) rowPrinter(asJSON, change bool) func(devicestore.Row) []byte {
	var line []byte
	if !asJSON {
		look, resized := cmdline.Look(r.Stdout, true), cmdline.Terminal(r.Stdout) != nil
		return func(row devicestore.Row) []byte {
			if resized {
				look = cmdline.Look(r.Stdout, true) // the terminal may have been resized
			}
			line = append(rowLine(line[:0], row, look), '\n')
			return line
		}
	}
	r.jsonOut()
	return func(row devicestore.Row) []byte {
		o := rowJSON{Table: row.Table, ID: row.ID, HLC: row.HLC, Deleted: row.Deleted, Row: row.Data}
		if row.Schema > 1 {
			o.Schema = row.Schema
		}
		if change {
			o.Change = row.Change
		}
		var b bytes.Buffer
		enc := json.NewEncoder(&b)
		enc.SetEscapeHTML(false)
		if enc.Encode(o) != nil { // unreachable: stored rows are valid JSON
			return nil
		}
		return b.Bytes()
	}
}

// rowLine appends one line about a row to dst, without a line end: the time of its
// edit, its table, its id and the row.
func rowLine(dst []byte, row devicestore.Row, o render.Options) []byte {
	p := render.NewPen(dst, o.Width, o.Color)
	p.Column(render.Dim, hlcTime(row.HLC), rowTimeColumns)
	p.Column(render.Magenta, row.Table, rowTableColumns)
	p.Column(render.Bold, row.ID, rowIDColumns)
	switch data := row.Data; {
	case row.Deleted:
		p.Word(render.Red, "deleted")
	case row.Table == blobTable:
		p.Word(render.Plain, fileText(data))
	case o.Width > 0 && len(data) > maxShownRow:
		p.Word(render.Plain, string(data[:maxShownRow]))
	default:
		p.Word(render.Plain, string(data))
	}
	return p.End()
}

// fileText returns the type and size in a manifest (D51), or data itself if it
// is not a manifest.
func fileText(data []byte) string {
	m, err := synccrypt.DecodeManifest(data)
	if err != nil {
		return string(data)
	}
	return fmt.Sprintf("file %s, %s", m.MimeType, sizeText(m.ByteSize))
}

func (r *deviceRun) writeRow(line func(devicestore.Row) []byte, row devicestore.Row) error {
	_, err := r.out.Write(line(row))
	return err
}

// jsonOut returns r.out, which from now on takes only JSON.
func (r *deviceRun) jsonOut() *deviceOutput {
	r.out.Writer = r.JSONOut()
	return r.out
}
