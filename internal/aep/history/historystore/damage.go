package historystore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/lib/fields"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Damaged reports whether an error of Backup, Stream or a File means that the file is not
// an intact history.
func Damaged(err error) bool {
	lacksTotals := errors.Is(err, sql.ErrNoRows)
	return lacksTotals || sqldb.Damaged(err) || errors.Is(err, ErrUnreadable)
}

// check finds all that a restore would refuse, and values that fail their checksums (R3010).
// Each step has its own snapshot, so that a relay's WAL can restart in between.
func check(ctx context.Context, path string) error {
	f, err := OpenFile(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.c.CheckIntegrity(ctx); err != nil {
		return err
	}
	if err := f.read(checkRows); err != nil {
		return err
	}
	for _, column := range checksummed {
		// A file has the checkpoint's tables only after a save.
		if err := column.check(ctx, f.c); err != nil && !isMissingTable(err) {
			return err
		}
	}
	return nil
}

// checkedColumn is a column whose values have checksums.
type checkedColumn struct {
	table, name string
	intact      func([]byte) bool
}

var checksummed = []checkedColumn{
	{"batches", "parts", partsIntact},
	{"checkpoint", "data", fields.Intact},
	{"usage_totals", "data", fields.Intact},
}

func partsIntact(row []byte) bool {
	_, ok := decodeParts(row)
	return ok
}

func (k checkedColumn) check(ctx context.Context, c *sqldb.Conn) error {
	return c.Rows("SELECT rowid, "+k.name+" FROM "+k.table, nil, func(rows *sql.Rows) error {
		var number int64
		var value sql.RawBytes
		if err := rows.Scan(&number, &value); err != nil {
			return err
		}
		if !k.intact(value) {
			return fmt.Errorf("%w: row %d of the table %s has a wrong checksum", sqldb.ErrDamaged, number, k.table)
		}
		return ctx.Err()
	})
}

// OpenDamaged opens a log of which only the batches need be readable (R3011). It is for
// a file that no relay can use: one that is cut short, or has lost its version or totals.
func OpenDamaged(path string) (*File, error) {
	hasBatches := func(c *sqldb.Conn) error { return c.Script("SELECT number, bytes, parts FROM batches LIMIT 0") }
	// With writable_schema, SQLite reads a file that is shorter than its header says.
	f, err := openFile(path, hasBatches, "writable_schema(ON)")
	if err != nil {
		return nil, err
	}
	if _, err = f.State(context.Background()); Damaged(err) {
		f.guessed, err = queryTotals(f.c, "SELECT (SELECT min(number) - 1 FROM batches), (SELECT max(number) FROM batches), 0, NULL")
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
