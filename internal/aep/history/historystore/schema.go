package historystore

import (
	"crypto/rand"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// ErrUnreadable means that the file is damaged or belongs to another program.
var ErrUnreadable = errors.New("the history cannot be read")

const damageAdvice = "restore it from a backup, or move it away with its -wal and -shm files to start an empty history"

// In batches, the columns that retention reads precede the one that spills to
// overflow pages. bytes is the unpacked size, stored_at is in Unix milliseconds.
var schema = sqldb.Schema{Meta: "history_meta", ErrUnreadable: ErrUnreadable, Advice: damageAdvice, Scripts: []string{`
CREATE TABLE history_meta (key TEXT PRIMARY KEY, value) WITHOUT ROWID;
CREATE TABLE totals (
	id INTEGER PRIMARY KEY CHECK (id = 1),
	boot TEXT NOT NULL,
	trimmed INTEGER NOT NULL,
	last INTEGER NOT NULL,
	bytes INTEGER NOT NULL
);
CREATE TABLE batches (
	number INTEGER PRIMARY KEY,
	id TEXT NOT NULL,
	bytes INTEGER NOT NULL,
	stored_at INTEGER NOT NULL,
	parts BLOB NOT NULL
);
CREATE TABLE deletions (number INTEGER PRIMARY KEY);
`}}

// prepare creates or checks the tables, and returns the log's boot id.
func prepare(db *sqldb.DB) (boot string, err error) {
	c := db.Writer
	version, err := schema.Identify(c)
	if err != nil {
		return "", err
	}
	if err := errors.Join(c.EnableWAL(), c.Script(fmt.Sprint("PRAGMA secure_delete = ON; PRAGMA max_page_count = ", maxPages))); err != nil {
		return "", err
	}
	if version != len(schema.Scripts) {
		err := db.Turnstile.Pass(func() error {
			return schema.Migrate(c, func(int) error {
				return c.Exec("INSERT OR IGNORE INTO totals VALUES (1, ?, 0, 0, 0)", rand.Text())
			})
		})
		if err != nil {
			return "", err
		}
	}
	if err := schema.QuickCheck(c, schema.Meta, "totals", "deletions"); err != nil {
		return "", err
	}
	err = c.Row("SELECT boot FROM totals", nil, &boot)
	return boot, err
}

// totals says that the rows trimmed+1 to last exist, and their unpacked size.
type totals struct {
	trimmed, last uint64
	bytes         int64
}

func loadTotals(c *sqldb.Conn) (t totals, err error) {
	err = c.Row("SELECT trimmed, last, bytes FROM totals", nil, &t.trimmed, &t.last, &t.bytes)
	return t, err
}

func (t totals) save(c *sqldb.Conn) error {
	return c.Exec("UPDATE totals SET trimmed = ?, last = ?, bytes = ?", t.trimmed, t.last, t.bytes)
}

// batch is a decoded row.
type batch struct {
	number uint64
	parts  [][]byte
}

// encodeParts returns each part after its length, and then a checksum: neither
// SQLite nor a group has one. Both numbers take four bytes.
func encodeParts(parts [][]byte) []byte {
	size := crc32.Size
	for _, p := range parts {
		size += 4 + len(p)
	}
	row := make([]byte, 0, size)
	for _, p := range parts {
		row = append(binary.BigEndian.AppendUint32(row, uint32(len(p))), p...)
	}
	return binary.BigEndian.AppendUint32(row, crc32.ChecksumIEEE(row))
}

func decodeParts(row []byte) (parts [][]byte, ok bool) {
	end := len(row) - crc32.Size
	if end < 0 || crc32.ChecksumIEEE(row[:end]) != binary.BigEndian.Uint32(row[end:]) {
		return nil, false
	}
	for row = row[:end]; len(row) >= 4; {
		size := binary.BigEndian.Uint32(row)
		if row = row[4:]; uint64(size) > uint64(len(row)) {
			return nil, false
		}
		parts, row = append(parts, row[:size]), row[size:]
	}
	return parts, len(row) == 0
}

// sliceBytes is about how many unpacked bytes one read or one background
// transaction handles.
const sliceBytes = 1 << 20

// errEnough ends a query early.
var errEnough = errors.New("enough rows")

// readSlice reads about sliceBytes of the rows from to last, which must exist.
func readSlice(c *sqldb.Conn, from, last uint64) ([]batch, error) {
	return readRows(c, from, last, sliceBytes, sliceBytes)
}

// readRows is readSlice with limits on the unpacked and the packed size.
func readRows(c *sqldb.Conn, from, last uint64, maxBytes, maxPacked int) (batches []batch, err error) {
	if from > last {
		return nil, nil
	}
	const query = "SELECT number, bytes, parts FROM batches WHERE number >= ? ORDER BY number"
	total, packed := 0, 0
	err = c.Rows(query, []any{from}, func(rows *sql.Rows) error {
		var number uint64
		var size int
		var row []byte
		if err := rows.Scan(&number, &size, &row); err != nil {
			return err
		}
		if number != from {
			return history.ErrDamaged
		}
		parts, ok := decodeParts(row)
		if !ok {
			parts = [][]byte{nil} // not a valid group, so the Journal reports and skips it
		}
		batches, total, from = append(batches, batch{number, parts}), total+max(size, len(row)), from+1
		if packed += len(row); total >= maxBytes || packed >= maxPacked || from > last {
			return errEnough
		}
		return nil
	})
	switch {
	case errors.Is(err, errEnough):
		return batches, nil
	case err == nil, errors.Is(err, history.ErrDamaged), sqldb.Corrupt(err):
		return nil, fmt.Errorf("%w in row %d of %s: %s", history.ErrDamaged, from, FileName, damageAdvice)
	}
	return nil, err
}
