package aepwsstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// readerCount is how many pages can be read at once; further reads wait.
const readerCount = 4

// writer is the sqldb.Store that makes all transactions. Its fields belong to
// the goroutine of run.
type writer struct {
	l      *Log
	writes *sqldb.Writer[request]
	db     *sqldb.DB // nil until something was stored
	timer  *time.Timer

	// saved is the committed state; cur includes the open transaction.
	saved, cur counters
	// dataVersion detects commits by other processes.
	dataVersion int64
	// now is the time of the open transaction, in Unix milliseconds.
	now int64
	// The open transaction's new events, and its count of duplicates.
	fresh      []Stored
	duplicates uint64

	maxDead, maxDeadBytes int64

	// pollAt is when watch runs next. probeAt is when it next tests a log that
	// has failed, with a write of failedBytes.
	pollAt, probeAt time.Time
	failedBytes     int64
	// retryAt is when retention is tried again, after a failure.
	retryAt time.Time
	// pages estimates what the open transaction has written.
	pages int64
}

func newWriter(l *Log) *writer {
	return &writer{
		l: l, writes: l.writes, timer: time.NewTimer(time.Hour),
		maxDead: MaxDeadLetters, maxDeadBytes: MaxDeadLetterBytes,
		dataVersion: -1, pollAt: time.Now().Add(l.cfg.PollInterval),
	}
}

// open opens or creates the database. After a failure, such as a full disk, the
// next group tries again.
func (w *writer) open() error {
	var n counters
	d, err := sqldb.OpenDB(sqldb.Options{
		Path: w.l.cfg.Path, Busy: w.l.cfg.BusyTimeout, MakeDir: true, Turnstile: true, Readers: readerCount, ErrClosed: ErrStopped,
		Logger: w.l.cfg.Logger, OnLoss: w.l.cfg.OnLoss,
	}, func(d *sqldb.DB) error {
		err := d.Turnstile.Pass(func() error { return prepare(d.Writer) })
		if err == nil {
			n, err = examine(d.Writer)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("event log: opening %s: %w", w.l.cfg.Path, schema.Explain(err))
	}
	w.db = d
	w.saved = n
	w.cur = n
	w.l.state.Store(n.state())
	w.l.stats.publish(&n)
	w.l.opened.Store(d)
	w.l.cfg.OnStore()
	return nil
}

// run is the writer's goroutine: groups, slices of retention and polls take
// turns.
func (w *writer) run() {
	defer close(w.l.done)
	defer w.timer.Stop()
	w.writes.Run(w, w.await, func() {
		if w.db != nil {
			_ = w.redate(&w.saved) // the next turn tries again
		}
		if w.due() == 0 {
			w.slice()
		}
		if !time.Now().Before(w.pollAt) {
			w.watch()
		}
	})
}

// await answers calls of Refresh. If the writer is idle, it first sleeps until
// there is work.
func (w *writer) await(idle bool) {
	if sleep := min(w.due(), time.Until(w.pollAt)); idle && sleep > 0 {
		w.timer.Reset(sleep)
		select {
		case <-w.writes.Ready():
		case <-w.timer.C:
		case result := <-w.l.refreshes:
			result <- w.poll()
		}
	}
	w.serveRefreshes()
}

// Apply implements sqldb.Store. Requests have no savepoints, so every error but a
// refusal spoils the transaction.
func (w *writer) Apply(r request) sqldb.Outcome {
	err := r.apply(w)
	return sqldb.Outcome{Err: err, Spoiled: err != nil && !isRefusal(err)}
}

// isRefusal reports whether an error concerns only its request, which has changed nothing.
func isRefusal(err error) bool {
	return errors.Is(err, ErrDuplicateID) || errors.Is(err, ErrWithdrawn)
}

// Answer implements sqldb.Store.
func (w *writer) Answer(r request, o sqldb.Outcome) {
	w.l.stats.failure(o.Err)
	w.noteFailure(o.Err, r.bytes())
	w.writes.Release(r.bytes())
	r.answer(o.Err)
}

// Begin implements sqldb.Store. It creates the database if there is none.
func (w *writer) Begin() error {
	if w.db == nil {
		if err := w.openLate(); err != nil {
			return err
		}
	}
	if err := w.db.Guard.Check(); err != nil {
		return err
	}
	if err := w.db.Begin(); err != nil {
		return fmt.Errorf("event log: begin: %w", err)
	}
	if err := w.catchUp(); err != nil {
		w.Rollback()
		return err
	}
	w.cur = w.saved
	w.pages = 0
	w.fresh = w.fresh[:0]
	w.duplicates = 0
	w.now = w.l.cfg.Now().UnixMilli()
	return nil
}

// Commit applies retention, commits and announces the new events.
func (w *writer) Commit() error {
	if err := w.commitInside(); err != nil {
		return fmt.Errorf("event log: commit: %w", err)
	}
	w.afterCommit()
	return nil
}

func (w *writer) commitInside() error {
	// Evict at most two events per new one, so that a backlog does not delay the
	// answers. Slices evict the rest.
	if err := w.evict(2*len(w.fresh), sliceTime); err != nil {
		return err
	}
	if w.cur != w.saved {
		if err := w.cur.save(w.db.Writer); err != nil {
			return err
		}
	}
	return w.writes.Commit(w.db, w.pages)
}

// afterCommit publishes the result of a commit (AEPWSSTORE-3).
func (w *writer) afterCommit() {
	w.l.stats.afterCommit(&w.saved, &w.cur, w.fresh, w.duplicates)
	w.saved = w.cur
	w.l.state.Store(w.saved.state())
	if len(w.fresh) > 0 {
		w.clearFailure()
		w.l.cfg.Committed(w.fresh)
		clear(w.fresh) // do not keep their texts alive
		w.fresh = w.fresh[:0]
	}
}

// Rollback undoes the transaction and its changes in memory.
func (w *writer) Rollback() {
	w.db.Writer.Rollback()
	w.cur = w.saved
	clear(w.fresh)
	w.fresh = w.fresh[:0]
}
