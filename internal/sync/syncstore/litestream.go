package syncstore

import (
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const (
	// yieldTime is longer than the 100 ms between SQLite's attempts to get a lock.
	yieldTime     = 120 * time.Millisecond
	yieldInterval = time.Second
)

// lockYielder keeps a busy writer from starving Litestream, which needs the write
// lock for its checkpoints and does not use the turnstile. While Litestream waits
// it copies nothing, and its read transaction makes the write-ahead log grow.
type lockYielder struct{ last time.Time }

// yield leaves the write lock free for a moment if Litestream is behind. The
// writer calls it between transactions.
func (y *lockYielder) yield(db *sqldb.Conn) {
	if time.Since(y.last) >= yieldInterval && litestreamBehind(db) {
		time.Sleep(yieldTime)
		y.last = time.Now()
	}
}

// litestreamBehind reports whether the database has Litestream's lock table, and
// more pages waiting in the log than an automatic checkpoint would leave.
func litestreamBehind(db *sqldb.Conn) bool {
	if n, err := db.Int("SELECT count(*) FROM sqlite_schema WHERE name = '_litestream_lock'"); err != nil || n == 0 {
		return false
	}
	var busy, pages, moved int64
	err := db.Row("PRAGMA wal_checkpoint(NOOP)", nil, &busy, &pages, &moved)
	return err == nil && pages-moved >= sqldb.AutoCheckpointPages
}
