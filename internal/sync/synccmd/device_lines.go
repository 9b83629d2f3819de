package synccmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/input"
	"github.com/sluice-relay/sluice/internal/sync/device"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const (
	// maxLineBytes bounds a row and a line of put --lines. It exceeds the envelope
	// limit, so that the device reports that limit itself.
	maxLineBytes = 1 << 20
	// maxBatchLines and maxBatchBytes bound one transaction.
	maxBatchLines = 1000
	maxBatchBytes = 8 << 20
	// blobTable is the table of manifests, which put does not write (D51).
	blobTable = "blob"
)

// rowLines is one run of put --lines. It turns lines into edits and batches
// these into transactions.
type rowLines struct {
	name    string // of the input
	in      *input.Reader
	put     func(...devicestore.Edit) ([]devicestore.Row, error)
	line    int64 // number of the line that was read last
	batch   []devicestore.Edit
	numbers []int64 // of the batch's lines
	bytes   int     // in batch
	rows    int64   // written
	blobs   int64   // skipped lines of the blob table
}

// putLines writes the rows of a file, or of standard input.
func (r *deviceRun) putLines(ctx context.Context) error {
	file := r.cmd.String(flagDeviceLines)
	if r.cmd.Args().Present() {
		return r.usage("--%s takes no TABLE, ID or ROW", flagDeviceLines)
	}
	name, source := "stdin", cmdline.StoppableStdin(ctx, r.cmd)
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // read-only
		name, source = file, f
	}
	return r.with(func(d *device.Device) error {
		l := &rowLines{name: name, in: input.NewReader(source, maxLineBytes), put: d.Put}
		err := l.run(ctx)
		if l.blobs > 0 {
			r.say("%d rows of the table %s left out: attach their files", l.blobs, blobTable)
		}
		r.say("rows written: %d", l.rows)
		if err != nil {
			return err
		}
		return r.syncIfAsked(ctx, d)
	})
}

// run reads all lines. On an error it still writes the preceding ones.
func (l *rowLines) run(ctx context.Context) error {
	for {
		edit, err := l.next()
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			if failed := l.flush(); failed != nil {
				return failed
			}
			if errors.Is(err, io.EOF) {
				return nil
			}
			return l.stopped(l.line, err)
		}
		if len(l.batch) == maxBatchLines || l.bytes+len(edit.Data) > maxBatchBytes {
			if err := l.flush(); err != nil {
				return err
			}
		}
		l.batch = append(l.batch, edit)
		l.numbers = append(l.numbers, l.line)
		l.bytes += len(edit.Data)
	}
}

// stopped returns the error for the line at which writing stopped.
func (l *rowLines) stopped(line int64, err error) error {
	if _, format := errors.AsType[*input.FormatError](err); format {
		return fmt.Errorf("%s: %w", l.name, err) // it names the line itself
	}
	return fmt.Errorf("%s:%d: %w; the lines before it are written", l.name, line, err)
}

// flush writes the batch. If the device refuses it, its lines are written one by
// one, up to the one that is wrong.
func (l *rowLines) flush() error {
	batch := l.batch
	l.batch, l.bytes = l.batch[:0], 0
	numbers := l.numbers
	l.numbers = l.numbers[:0]
	if len(batch) == 0 {
		return nil
	}
	if _, err := l.put(batch...); err == nil {
		l.rows += int64(len(batch))
		return nil
	}
	for i, edit := range batch {
		if _, err := l.put(edit); err != nil {
			return l.stopped(numbers[i], err)
		}
		l.rows++
	}
	return nil
}

// next returns the next row, or io.EOF.
func (l *rowLines) next() (devicestore.Edit, error) {
	for {
		record, err := l.in.Next()
		l.line = record.Line
		switch {
		case err != nil:
			l.line = l.in.Line()
			return devicestore.Edit{}, err
		case errors.Is(record.Err, input.ErrTooLong):
			return devicestore.Edit{}, fmt.Errorf("the line has more than %d bytes (fixed limit)", maxLineBytes)
		case record.Err != nil:
			return devicestore.Edit{}, record.Err
		}
		edit, err := parseRowLine(record.Text)
		if err == nil && edit.Table == blobTable {
			l.blobs++
			continue
		}
		return edit, err
	}
}

// errRowLine shows the expected form of a line.
var errRowLine = errors.New(`not {"table":"...","id":"...","row":{...}}`)

// lineMembers has the members that a line may have. hlc comes from export and is replaced
// by a new one; deleted comes from list --deleted --json.
type lineMembers struct {
	Table   lineMember `json:"table"`
	ID      lineMember `json:"id"`
	HLC     lineMember `json:"hlc"`
	Schema  lineMember `json:"schemaVersion"`
	Deleted lineMember `json:"deleted"`
	Row     lineMember `json:"row"`
}

// lineMember is a value as it is written, or nil if the member is absent.
type lineMember []byte

// UnmarshalJSON refuses a second value.
func (m *lineMember) UnmarshalJSON(value []byte) error {
	if *m != nil {
		return errors.New("it occurs twice")
	}
	*m = bytes.Clone(value)
	return nil
}

// decode leaves into alone if the member is absent. It refuses half a surrogate pair.
func (m lineMember) decode(into any) error {
	if m == nil {
		return nil
	}
	return json.Unmarshal(m, into)
}

// parseRowLine reads one line. Data is a copy.
func parseRowLine(text []byte) (devicestore.Edit, error) {
	var table, id *string
	var deleted bool
	line, err := splitRowLine(text)
	if err == nil {
		err = cmp.Or(line.Table.decode(&table), line.ID.decode(&id), line.Deleted.decode(&deleted))
	}
	none := bytes.Equal(line.Row, []byte("null"))
	switch {
	case err != nil:
		return devicestore.Edit{}, fmt.Errorf("%w: %w", errRowLine, err)
	case table == nil || id == nil:
		return devicestore.Edit{}, fmt.Errorf("%w: table or id is missing", errRowLine)
	case deleted && line.Row != nil && !none:
		return devicestore.Edit{}, fmt.Errorf("%w: deleted, and has a row", errRowLine)
	case line.Row == nil && !deleted:
		return devicestore.Edit{}, fmt.Errorf("%w: row is missing", errRowLine)
	}
	edit := devicestore.Edit{Key: devicestore.Key{Table: *table, ID: *id}}
	if line.Schema != nil && (line.Schema.decode(&edit.Schema) != nil || edit.Schema < 1) {
		return devicestore.Edit{}, fmt.Errorf("%w: schemaVersion is not a positive whole number", errRowLine)
	}
	if !none {
		edit.Data = line.Row
	}
	return edit, nil
}

// splitRowLine returns a line's members. As on the device, names are
// case-sensitive and must be unique (D10).
func splitRowLine(text []byte) (line lineMembers, err error) {
	if !utf8.Valid(text) {
		return line, errors.New("it is not UTF-8")
	}
	// The device judges the row's names, and a row may hold half a surrogate pair.
	err = json.Unmarshal(text, &line, json.RejectUnknownMembers(true), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	wrong, ok := errors.AsType[*json.SemanticError](err)
	switch {
	case !ok:
		return line, err
	case wrong.JSONPointer == "":
		return line, errors.New("it is not an object")
	}
	return line, fmt.Errorf("%.40q: %w", wrong.JSONPointer.LastToken(), wrong.Err)
}
