package historystore

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// largeRowBytes is more than a batch of several requests can have.
const largeRowBytes = 1 << 20

// sharedCommitBytes is a closer bound of the same: a larger row is one request (R802).
const sharedCommitBytes = 192 << 10

// writeLocked runs f in a transaction that adds about size bytes, in rows if it appends.
// If the file cannot grow, it repeats f after a trim in the same transaction, so that no
// row is lost unless that helps (R853).
func (l *Log) writeLocked(size int, rows []newRow, f func(*sqldb.Conn, *totals) error) error {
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
		before := t.bytes
		if err := l.freePages(c, t, size, rows); err != nil {
			return err
		}
		if t.bytes != before {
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

// freePages trims until the unused pages hold the bytes of a write.
func (l *Log) freePages(c *sqldb.Conn, t *totals, bytes int, incoming []newRow) error {
	const treePages = 4 // a new leaf may split its parents
	if !t.goesInOrder() {
		if err := t.recount(c); err != nil {
			return err
		}
	}
	for need := int64(bytes/(sqldb.PageBytes-4) + treePages + len(incoming)/2); ; {
		if free, err := c.Int("PRAGMA freelist_count"); err != nil || free >= need {
			return err
		}
		rows, forShare, err := nextForRoom(c, *t, incoming)
		if err != nil || len(rows) == 0 {
			return err
		}
		if err := l.drop(c, t, rows, forShare); err != nil {
			return err
		}
	}
}

// nextForRoom is nextToGo for a full volume, where packed bytes count (R1812).
func nextForRoom(c *sqldb.Conn, t totals, incoming []newRow) (rows []oldRow, forShare bool, err error) {
	t.holders = slices.Clone(t.holders)
	for _, row := range incoming {
		t.holder(row.holder).size.add(row.size())
	}
	if t.goesInOrder() {
		rows, err = selectRows(c, selectOldRows+"ORDER BY number LIMIT 1", nil, func(r oldRow) (bool, error) { return r.number < t.spared, nil })
		return rows, false, err
	}
	if len(incoming) > 0 { // or the others would pay for a large last commit
		t.spared = t.last + 1
	}
	for _, h := range t.largestFirst(func(s size) int64 { return s.packed }) {
		if rows, err = oldestOf(c, h, t.spared, 0); err != nil || len(rows) > 0 {
			break
		}
		if len(incoming) == 1 && incoming[0].holder == h.name && len(incoming[0].parts) > sharedCommitBytes {
			return nil, false, fmt.Errorf("%w: the relay's disk is full, and they exceed their fleet's share of it", history.ErrRejected)
		}
	}
	return rows, true, err
}
