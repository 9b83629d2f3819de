package historystore

import (
	"context"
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
	f := forgetter{log: l}
	for failing := false; ; {
		select {
		case <-tick.C:
		case <-l.wake:
		case <-ctx.Done():
			return
		}
		l.readMark() // another relay may have saved
		err := errors.Join(l.retain(ctx), e.run(ctx), f.run(ctx), l.asWriter(ctx, l.checkFile))
		if err != nil && !failing && ctx.Err() == nil {
			l.cfg.Logger.Warn("cannot remove expired or deleted events from the history; retrying", "path", l.cfg.Path, "error", err)
		}
		failing = err != nil
	}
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
