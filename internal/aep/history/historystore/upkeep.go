package historystore

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// walLinger is how long trimmed rows may stay in the WAL. Emptying it more often
// would slow appends, because a growing file takes longer to sync.
const walLinger = time.Minute

// upkeep is the background goroutine.
func (l *Log) upkeep(ctx context.Context) {
	defer close(l.stopped)
	tick := time.NewTicker(l.cfg.UpkeepInterval)
	defer tick.Stop()
	e := eraser{log: l}
	for failing := false; ; {
		select {
		case <-tick.C:
		case <-l.deleted:
		case <-ctx.Done():
			return
		}
		err := errors.Join(l.retain(ctx), e.run(ctx), l.asWriter(ctx, l.checkFile))
		if err != nil && !failing && ctx.Err() == nil {
			l.cfg.Logger.Warn("cannot remove expired or deleted events from the history; retrying", "path", l.cfg.Path, "error", err)
		}
		failing = err != nil
	}
}

// checkFile retries a log that has failed, and keeps the WAL short.
func (l *Log) checkFile() error {
	if l.Failure() != nil {
		err := l.db.Turnstile.Pass(func() error { return l.db.Probe(schema, l.probeBytes+sqldb.ProbeBytes, busyTimeout) })
		l.failure.Store(&err)
	}
	if sqldb.Size(l.cfg.Path+"-wal") > sqldb.WALKeepBytes {
		l.db.BoundWAL()
	}
	if !l.trimmedAt.IsZero() && l.cfg.Now().Sub(l.trimmedAt).Abs() >= walLinger {
		if err := l.db.TruncateWAL(); err != nil {
			return err
		}
		l.trimmedAt = time.Time{}
	}
	return nil
}

// retain trims until the log is within its limits.
func (l *Log) retain(ctx context.Context) error {
	for {
		var due bool
		err := l.read(func(c *sqldb.Conn, t totals) error {
			after, err := l.afterTrim(c, t, 1)
			due = after != t
			return err
		})
		if err != nil || !due {
			return err
		}
		if err := l.write(ctx, func(c *sqldb.Conn, t *totals) error { return l.trim(c, t, max(min(sliceBytes, l.db.Room()), 1)) }); err != nil {
			return err
		}
	}
}

// tooLarge spares the newest row, which followers may not have read yet.
func (l *Log) tooLarge(t totals) bool {
	return l.cfg.MaxBytes > 0 && t.bytes > l.cfg.MaxBytes && t.trimmed+1 < t.last
}

func (l *Log) tooOld(storedAt int64) bool {
	return l.cfg.MaxAge > 0 && l.cfg.Now().Sub(time.UnixMilli(storedAt)) > l.cfg.MaxAge
}

// afterTrim returns t without the rows that exceed a limit, up to about budget bytes.
func (l *Log) afterTrim(c *sqldb.Conn, t totals, budget int64) (totals, error) {
	const minRowBytes = 256 // an erased row is empty, but takes time too
	const selectDate = "SELECT stored_at FROM batches WHERE number >= ? ORDER BY number LIMIT 1"
	err := c.Rows("SELECT number, bytes, stored_at FROM batches ORDER BY number", nil, func(rows *sql.Rows) error {
		var number uint64
		var size, storedAt int64
		if err := rows.Scan(&number, &size, &storedAt); err != nil {
			return err
		}
		storedAt, err := c.StoredBy(selectDate, int64(number), storedAt, l.cfg.Now()) // R854
		if err != nil {
			return err
		}
		if budget <= 0 || !l.tooLarge(t) && !l.tooOld(storedAt) {
			return errEnough
		}
		t.trimmed, t.bytes, budget = number, t.bytes-size, budget-max(size, minRowBytes)
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return t, err
}

func (l *Log) trim(c *sqldb.Conn, t *totals, budget int64) (err error) {
	if *t, err = l.afterTrim(c, *t, budget); err != nil {
		return err
	}
	l.noteTrim()
	return c.Exec("DELETE FROM batches WHERE number <= ?", t.trimmed)
}

func (l *Log) noteTrim() {
	if l.trimmedAt.IsZero() {
		l.trimmedAt = l.cfg.Now()
	}
}
