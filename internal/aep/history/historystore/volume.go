package historystore

import (
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// largeRowBytes is more than a batch of several requests can have.
const largeRowBytes = 1 << 20

// writeLocked runs f in a transaction that adds about size bytes. If the file
// cannot grow, it repeats f after a trim in the same transaction, so that no row
// is lost unless that helps (R853).
func (l *Log) writeLocked(size int, f func(*sqldb.Conn, *totals) error) error {
	err := l.transact(func(c *sqldb.Conn, t *totals) error {
		if room := max(l.db.Room(), largeRowBytes); int64(size) > room {
			return fmt.Errorf("%w: the relay's disk has room for %s at once", history.ErrRejected, units.RoundSize(room))
		}
		return f(c, t)
	})
	if !errors.Is(err, sqldb.ErrDiskFull) {
		return err
	}
	var kept int64
	err = l.transact(func(c *sqldb.Conn, t *totals) error {
		before := t.trimmed
		if err := l.freePages(c, t, size); err != nil {
			return err
		}
		if t.trimmed != before {
			kept = t.bytes
		}
		return f(c, t)
	})
	if err == nil && kept > 0 && time.Since(l.warnedAt) >= time.Hour {
		l.warnedAt = time.Now()
		l.cfg.Logger.Warn("the disk is full, so the history drops its oldest events; free space or lower SLUICE_HISTORY",
			"path", l.cfg.Path, "history_bytes", kept)
	}
	return err
}

// freePages trims until the unused pages hold size bytes. It spares the newest row.
func (l *Log) freePages(c *sqldb.Conn, t *totals, size int) error {
	const treePages = 4 // a new leaf may split its parents
	for need := int64(size/(sqldb.PageBytes-4) + treePages); t.trimmed+1 < t.last; {
		if free, err := c.Int("PRAGMA freelist_count"); err != nil || free >= need {
			return err
		}
		t.trimmed++
		bytes, err := c.Int("DELETE FROM batches WHERE number = ? RETURNING bytes", t.trimmed)
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return err
		}
		t.bytes -= bytes
		l.noteTrim()
	}
	return nil
}
