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
	f.c.ReadAllAhead(ctx)
	if err := f.c.CheckIntegrity(ctx); err != nil {
		return err
	}
	if err := f.read(func(c *sqldb.Conn, t *totals) error { return checkBatches(ctx, c, t) }); err != nil {
		return err
	}
	for _, table := range []string{"checkpoint", "usage_totals"} {
		// A file has the checkpoint's tables only after a save.
		if err := checkItems(ctx, f.c, table); err != nil && !isMissingTable(err) {
			return err
		}
	}
	return nil
}

// checkBatches verifies the batches' checksums, and does the work of checkRows in the same pass.
func checkBatches(ctx context.Context, c *sqldb.Conn, t *totals) error {
	var found tally
	latestDrop := int64(t.latestDrop())
	err := c.Rows("SELECT number, CAST(bytes AS INTEGER), parts FROM batches", nil, func(rows *sql.Rows) error {
		var number, bytes int64
		var row sql.RawBytes
		if err := rows.Scan(&number, &bytes, &row); err != nil {
			return err
		}
		if _, ok := decodeParts(row); !ok {
			return wrongChecksum("batches", number)
		}
		if number > latestDrop && number <= int64(t.last) {
			found.rows++
		}
		found.bytes += bytes
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	return found.check(t)
}

// checkItems verifies the checksums in one of the checkpoint's tables.
func checkItems(ctx context.Context, c *sqldb.Conn, table string) error {
	return c.Rows("SELECT rowid, data FROM "+table, nil, func(rows *sql.Rows) error {
		var number int64
		var value sql.RawBytes
		if err := rows.Scan(&number, &value); err != nil {
			return err
		}
		if !fields.Intact(value) {
			return wrongChecksum(table, number)
		}
		return ctx.Err()
	})
}

func wrongChecksum(table string, row int64) error {
	return fmt.Errorf("%w: row %d of the table %s has a wrong checksum", sqldb.ErrDamaged, row, table)
}

// checkRows refuses a file that would stop a relay. A wrong checksum would not, so a restore
// accepts that.
func checkRows(c *sqldb.Conn, t *totals) error {
	const query = "SELECT count(*) FILTER (WHERE number > ? AND number <= ?), coalesce(sum(CAST(bytes AS INTEGER)), 0) FROM batches"
	var found tally
	if err := c.Row(query, []any{t.latestDrop(), t.last}, &found.rows, &found.bytes); err != nil {
		return err
	}
	return found.check(t)
}

// tally is what a pass over the batches has found.
type tally struct {
	rows  int64 // after the latest drop, where none may be missing
	bytes int64 // unpacked, of all rows. Among holes, only this shows that a row is missing.
}

func (found tally) check(t *totals) error {
	if missing := int64(t.last-t.latestDrop()) - found.rows; missing != 0 {
		return fmt.Errorf("%w: it lacks %d of its batches", ErrUnreadable, missing)
	}
	if t.latestDrop() > t.trimmed && found.bytes < t.bytes {
		return fmt.Errorf("%w: it lacks %d bytes of its batches", ErrUnreadable, t.bytes-found.bytes)
	}
	return nil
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
