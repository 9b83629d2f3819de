package historystore

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

// walLinger is how long trimmed rows may stay in the WAL. Emptying it more often
// would slow appends, because a growing file takes longer to sync.
const walLinger = time.Minute

// upkeep is the background goroutine.
//
// A full round decodes every fleet's share several times, so an idle log skips it. Work can
// arise only from a commit, a call of wakeUpkeep, a row that expires, or an earlier round that
// has left some: after an error, or to wait for a checkpoint or for the end of the eraser's rest.
func (l *Log) upkeep(ctx context.Context) {
	defer close(l.stopped)
	timer := time.NewTimer(l.cfg.UpkeepInterval)
	defer timer.Stop()
	file := l.db.Watch()
	e := eraser{log: l}
	f := forgetter{log: l}
	for failing := false; ; {
		hasWork := failing || e.hasWork() || l.guard.wantsSave()
		select {
		case <-timer.C:
			timer.Reset(tick.Until(l.cfg.UpkeepInterval))
		case <-l.wake:
			hasWork = true
		case <-ctx.Done():
			return
		}
		var err error
		if file.Changed() || hasWork || l.mayHaveExpired() || l.records.mayHaveExpired() {
			l.readMark() // another relay may have saved
			err = errors.Join(l.retain(ctx), e.run(ctx), f.run(ctx), l.records.upkeep(ctx))
		}
		err = errors.Join(err, l.asWriter(ctx, l.checkFile))
		if err != nil && !failing && ctx.Err() == nil {
			l.cfg.Logger.Warn("cannot remove expired or deleted events from the history; retrying", "path", l.cfg.Path, "error", err)
		}
		failing = err != nil
	}
}

// mayHaveExpired reports whether the first row is too old, or cannot be read.
func (l *Log) mayHaveExpired() bool {
	if l.cfg.MaxAge == 0 {
		return false
	}
	var storedAt int64
	err := l.db.Read(func(c *sqldb.Conn) (err error) {
		storedAt, err = c.Int("SELECT stored_at FROM batches ORDER BY number LIMIT 1")
		return err
	})
	if err != nil {
		return !errors.Is(err, sql.ErrNoRows)
	}
	isMisdated := storedAt > l.cfg.Now().UnixMilli() // it may take the age of a later row (R854)
	return isMisdated || l.tooOld(storedAt)
}

func (l *Log) wakeUpkeep() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// checkFile retries a log that has failed, and keeps the WAL short.
func (l *Log) checkFile() error {
	if err := l.db.Repair(); err != nil && !errors.Is(err, sqldb.ErrBusy) {
		l.failure.Store(&err)
		return nil // Repair has logged it
	}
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

// retain trims until the log is within its limits, or the guard holds the next row.
func (l *Log) retain(ctx context.Context) error {
	for {
		var due bool
		err := l.read(func(c *sqldb.Conn, t *totals) error {
			rows, _, err := l.nextToGo(c, t, l.dueStep(t, 1))
			due = len(rows) > 0 || (t.stale && l.tooLarge(t.bytes) && !t.goesInOrder())
			return err
		})
		if err != nil || !due {
			return err
		}
		l.start.Step(ctx, 0) // after a long stop, much of the log may have expired
		err = l.write(ctx, func(c *sqldb.Conn, t *totals) error {
			return l.trim(c, t, l.dueStep(t, max(min(sliceBytes, l.db.Room()), 1)))
		})
		if err != nil {
			return err
		}
	}
}

func (l *Log) tooOld(storedAt int64) bool {
	return l.cfg.MaxAge > 0 && l.cfg.Now().Sub(time.UnixMilli(storedAt)) > l.cfg.MaxAge
}
