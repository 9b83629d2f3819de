package device

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// blobTable is the table of the manifests (D51). Attach writes its rows.
const blobTable = "blob"

// Bounds of one call.
const (
	maxEdits      = 1000 // the store's
	exportRows    = 500
	purgeRows     = 1000
	maxRowBytes   = synccrypt.MaxRowBytes
	maxInputBytes = 4 * maxRowBytes // allows for white space and escapes before canonicalization
)

// Reasons to refuse a Put. None of its edits is stored.
var (
	ErrRow      = errors.New("a row must be a JSON object")
	ErrRowSize  = fmt.Errorf("a row is at most %d bytes of canonical JSON, so that its envelope fits into a relay's MAX_EVENT_BYTES", maxRowBytes)
	ErrTable    = errors.New("a table name must be 1 to 64 characters from A-Z, a-z, 0-9, _, . and -")
	ErrRowID    = errors.New("a row's id is 1 to 256 bytes of UTF-8 without control characters")
	ErrReserved = errors.New(`the table "blob" is for attachments`)
	ErrEdits    = fmt.Errorf("one call takes 1 to %d edits", maxEdits)
)

// Put stores rows and deletes (nil Data) in one transaction with their outbox
// entries (D30). It returns them as stored, in canonical JSON and with their
// HLCs. Data is borrowed until return. Errors name the failing edit: ErrRow,
// ErrRowSize, ErrTable, ErrRowID, ErrReserved, ErrEdits,
// devicestore.ErrNewerRow, and devicestore.ErrNoRow for deleting a missing row.
//
// Put can delete rows of the table "blob", but only Attach creates them. Any
// goroutine.
func (d *Device) Put(edits ...devicestore.Edit) ([]devicestore.Row, error) {
	if len(edits) == 0 || len(edits) > maxEdits {
		return nil, ErrEdits
	}
	version, err := d.SchemaVersion()
	if err != nil {
		return nil, err
	}
	ready := make([]devicestore.Edit, len(edits))
	for i, e := range edits {
		if ready[i], err = readyEdit(e, version); err != nil {
			if len(edits) > 1 {
				return nil, fmt.Errorf("edit %d, table %q, id %q: %w", i+1, shorten(e.Table), shorten(e.ID), err)
			}
			return nil, fmt.Errorf("table %q, id %q: %w", shorten(e.Table), shorten(e.ID), err)
		}
	}
	return d.write(ready...)
}

// write stores validated edits and wakes Follow.
func (d *Device) write(edits ...devicestore.Edit) ([]devicestore.Row, error) {
	rows, err := d.store.Write(d.o.Now(), edits...)
	if err == nil {
		d.wrote()
		d.warnIfOutdated(rows)
	}
	return rows, err
}

// readyEdit checks an edit for a device of a schema version, and makes its row
// canonical.
func readyEdit(e devicestore.Edit, version int) (devicestore.Edit, error) {
	if e.Schema = cmp.Or(e.Schema, version); e.Schema > version {
		return e, fmt.Errorf("%w: it has schema version %d, this device has %d", devicestore.ErrNewerRow, e.Schema, version)
	}
	if e.Table == blobTable && e.Data != nil {
		return e, ErrReserved
	}
	if e.Data != nil {
		if len(e.Data) > maxInputBytes {
			return e, ErrRowSize
		}
		row, err := synccrypt.Canonical(nil, e.Data)
		if err != nil {
			return e, fmt.Errorf("%w: %w", ErrRow, err)
		}
		if row[0] != '{' {
			return e, ErrRow
		}
		// The limit leaves room for one digit of the version.
		if size := len(row) + len(strconv.Itoa(e.Schema)) - 1; size > maxRowBytes {
			return e, fmt.Errorf("%w; this one has %d", ErrRowSize, size)
		}
		e.Data = row
	}
	switch {
	case !synccrypt.ValidTable(e.Table):
		return e, ErrTable
	case !synccrypt.ValidRowID(e.ID):
		return e, ErrRowID
	}
	return e, nil
}

// shorten bounds a name in an error.
func shorten(name string) string {
	const shown = 80
	if len(name) <= shown {
		return name
	}
	return name[:shown] + "..."
}

// Get returns a row or its tombstone, or devicestore.ErrNoRow. Like all reads,
// it is safe for any goroutine.
func (d *Device) Get(k devicestore.Key) (devicestore.Row, error) { return d.store.Get(k) }

// List returns up to limit live rows after a key, in key order and within
// devicestore.MaxListBytes. An empty table selects all tables. An empty result
// marks the end.
func (d *Device) List(table string, after devicestore.Key, limit int) ([]devicestore.Row, error) {
	return d.store.List(table, after, limit, false)
}

// Changes returns the current state of the rows whose change number is above
// after, local and remote alike, in change order. The limits are those of List.
func (d *Device) Changes(after int64, limit int) ([]devicestore.Row, error) {
	return d.store.Changes(after, limit)
}

// Export writes every current row as one line of JSON,
// {"table","id","hlc","row"}, in the order of keys, with bounded memory. Rows
// that change meanwhile are written as they are when their turn comes. Lines
// have "schemaVersion" unless both the row and the device are at version 1.
func (d *Device) Export(w io.Writer) error {
	version, err := d.SchemaVersion()
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(w, 64<<10)
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	for after := (devicestore.Key{}); ; {
		rows, err := d.store.List("", after, exportRows, false)
		if err != nil {
			return err
		}
		if len(rows) == 0 {
			return out.Flush()
		}
		for _, r := range rows {
			if max(version, r.Schema) == 1 {
				r.Schema = 0
			}
			if err := lines.Encode(exported{r.Table, r.ID, r.HLC, r.Schema, r.Data}); err != nil {
				return err
			}
			after = r.Key
		}
	}
}

// exported is a line of Export.
type exported struct {
	Table  string          `json:"table"`
	ID     string          `json:"id"`
	HLC    string          `json:"hlc"`
	Schema int             `json:"schemaVersion,omitempty"`
	Row    json.RawMessage `json:"row"`
}

// Purge forgets deletes that are older than before and that every relay has,
// and returns how many. Their streams are queued, and each relay is asked to
// forget them too (D36). A device that was away for longer and still holds such
// a row brings it back, so before is best some months ago. Chunks that no
// attachment names any more are removed. It fails with ErrMissing while events
// are missing, because a recovered edit would revive a purged row.
func (d *Device) Purge(before time.Time) (int, error) {
	if err := d.complete(); err != nil {
		return 0, err
	}
	id, err := d.identity()
	if err != nil {
		return 0, err
	}
	stream := func(k devicestore.Key) string { return id.StreamID(k.Table, k.ID) }
	total := 0
	for {
		n, err := d.store.Purge(before, purgeRows, stream)
		total += n
		if err != nil {
			return total, err
		}
		if n == 0 {
			break
		}
	}
	if total > 0 {
		d.wrote()
	}
	_, err = d.sweepChunks()
	return total, err
}
