package historystore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/sluice-relay/sluice/internal/lib/fields"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// ErrUnreadable means that the file is damaged or belongs to another program.
var ErrUnreadable = errors.New("the history cannot be read")

const damageAdvice = "restore it from a backup, or move it away with its -wal and -shm files to start an empty history; " +
	`before either, "sluice history export" saves the readable events`

// In batches, the columns that retention reads precede the one that spills to
// overflow pages. bytes is the unpacked size, stored_at is in Unix milliseconds.
//
// Version 2 lets rows be trimmed from the middle. A relay checks the version only when it starts,
// so a trigger makes the writes fail of a running one that knows only version 1.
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
`, `
CREATE TRIGGER only_with_shares BEFORE UPDATE ON totals
WHEN new.shares IS old.shares AND (new.trimmed, new.last, new.bytes) <> (old.trimmed, old.last, old.bytes) BEGIN
	SELECT RAISE(ABORT, 'history.db now has format version 2: upgrade this relay');
END;
`, `
CREATE TABLE erasures (batch INTEGER PRIMARY KEY, fleet TEXT NOT NULL UNIQUE, millis INTEGER NOT NULL);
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
	ready, err := hasShares(c)
	if err := errors.Join(err, checkVersion(version)); err != nil {
		return "", err
	}
	if !ready {
		if err := db.Turnstile.Pass(func() error { return create(c) }); err != nil {
			return "", err
		}
	}
	if err := schema.QuickCheck(c, schema.Meta, "totals", "deletions"); err != nil {
		return "", err
	}
	if _, err := loadTotals(c); err != nil {
		return "", err
	}
	err = c.Row("SELECT boot FROM totals", nil, &boot)
	return boot, err
}

func checkVersion(version int) error {
	if version > len(schema.Scripts) {
		return fmt.Errorf("%w: version %d, known %d", sqldb.ErrNewerSchema, version, len(schema.Scripts))
	}
	return nil
}

// extent says that the rows are between trimmed+1 and last, and their unpacked size.
type extent struct {
	trimmed, last uint64
	bytes         int64
}

// totals is the state of the log within one transaction.
type totals struct {
	extent
	shares
	// These are not stored.
	tags     *rowTags
	encoded  []byte   // the shares of the last save; with many fleets, most of a commit's memory
	incoming []newRow // counted, but not inserted yet
	held     bool     // the guard has stopped a trim
	squeezed []string // the fleets that have lost rows because they held most
}

const selectShares = "SELECT trimmed, last, bytes, shares FROM totals"

func loadTotals(c *sqldb.Conn) (*totals, error) { return queryTotals(c, selectShares) }

func queryTotals(c *sqldb.Conn, query string) (*totals, error) {
	t := &totals{tags: new(rowTags)}
	var column []byte
	if err := c.Row(query, nil, &t.trimmed, &t.last, &t.bytes, &column); err != nil {
		return nil, err
	}
	return t, t.decodeShares(column)
}

func (t *totals) save(c *sqldb.Conn) error {
	t.encoded = fields.Overwrite(t.encoded, sharesVersion, func(c *fields.Codec) { t.describe(c, &t.extent) })
	// Without the WHERE, the trigger would make SQLite list the rows in a temporary table first.
	return c.Exec("UPDATE totals SET trimmed = ?, last = ?, bytes = ?, shares = ? WHERE id = 1", t.trimmed, t.last, t.bytes, t.encoded)
}

// committedTotals are those of the writer's latest commit. They save the next transaction a
// query, unless the file has changed in between. The zero value has none.
type committedTotals struct {
	totals  *totals
	version uint32 // of the file's data
}

// keep directly follows the commit of t.
func (k *committedTotals) keep(c *sqldb.Conn, t *totals) {
	if version, err := c.DataVersion(); err == nil {
		*t = totals{extent: t.extent, shares: t.shares, tags: t.tags, encoded: t.encoded}
		*k = committedTotals{t, version}
	}
}

// take returns the totals for a transaction that has just begun. It forgets them, because
// the transaction may change them and then fail.
func (k *committedTotals) take(c *sqldb.Conn) (*totals, error) {
	t := k.totals
	k.totals = nil
	if version, err := c.DataVersion(); t != nil && err == nil && version == k.version {
		return t, nil
	}
	return loadTotals(c)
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
