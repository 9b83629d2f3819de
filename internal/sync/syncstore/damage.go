package syncstore

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Only a device can authenticate an envelope. But JSON has no zero byte, and a block that
// was lost or overwritten nearly always has one.
const selectDamagedEvents = "SELECT seq FROM events WHERE instr(CAST(envelope AS BLOB), x'00')"

// checkFile looks for damage: in the file's structure and, if that is intact, in the
// events and chunks.
func checkFile(ctx context.Context, db *sqldb.Conn) ([]Broken, error) {
	file, err := checkOne(ctx, db.SQL(), fmt.Sprintf("PRAGMA integrity_check(%d)", maxBroken))
	if err != nil {
		return nil, err
	}
	if !slices.Equal(file.Rows, []string{"ok"}) {
		file.Name = "the file"
		return []Broken{file}, nil
	}
	events, eventsErr := checkOne(ctx, db.SQL(), selectDamagedEvents)
	events.Name = "content of an event"
	blobs, blobsErr := checkBlobs(ctx, db)
	holds := func(b Broken) bool { return len(b.Rows) == 0 }
	return slices.DeleteFunc([]Broken{events, blobs}, holds), errors.Join(eventsErr, blobsErr)
}

// checkBlobs compares each chunk with its hash.
func checkBlobs(ctx context.Context, db *sqldb.Conn) (Broken, error) {
	b := Broken{Name: "content of a blob"}
	err := db.Rows("SELECT hash, body FROM blobs", nil, func(rows *sql.Rows) error {
		var hash string
		var body sql.RawBytes
		if err := rows.Scan(&hash, &body); err != nil {
			return err
		}
		// The store itself takes any name for a chunk.
		if syncwire.ValidHash(hash) && hash != syncwire.HashString(sha256.Sum256(body)) {
			b.More = len(b.Rows) == maxBroken
			if !b.More {
				b.Rows = append(b.Rows, hash)
			}
		}
		return ctx.Err()
	})
	return b, err
}
