package syncstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

// The most requests in a transaction, and the limits of a slice (S38). A slice is one
// transaction of a compaction or a deletion. It is short, so that pushes wait only
// milliseconds for it.
const (
	groupCount = 1024
	sliceRows  = 2000
	sliceTime  = 10 * time.Millisecond
)

// request is one unit of work for the writer. It counts against the queue's
// limits until it is answered, which includes all its slices.
type request interface {
	// apply does the work, or its next slice, inside the open savepoint. After a
	// failed transaction it is called again from the same state. more asks for
	// another slice in a later transaction.
	apply(w *writer) (more bool, err error)
	// committed is called after the last apply has been committed.
	committed(w *writer)
	// answer ends the request. It is called once, with no transaction open.
	answer(w *writer, err error)
	// bytes returns the size that counts against the queue's limit.
	bytes() int64
}

// writer is the sqldb.Store that owns the write connection. Its fields belong to
// the goroutine of run.
type writer struct {
	s       *Store
	file    *sqldb.DB
	db      *sqldb.Conn // file.Writer
	writes  *sqldb.Writer[request]
	started time.Time

	// saved is the committed state; cur includes the open transaction.
	saved, cur counters
	// dataVersion detects commits by other processes.
	dataVersion int64
	// suspect: the database has failed, and no probe has succeeded since.
	suspect bool
	// timestamp is the time of the open transaction, in timeLayout (S9).
	timestamp string

	// background holds the work that runs in slices, in turns.
	background []request
	// compacting is the running compaction (S37), if any. sweepFailed requests a
	// retry of the closed owners' sweeps.
	compacting  *compactAll
	sweepFailed bool
	// quotaCompactions holds the compactions that requests wait for (S23a), by
	// owner; compactedOwners the owners that got no event since such a compaction.
	quotaCompactions map[string]*compactFirst
	compactedOwners  map[string]struct{}
	// pages estimates what the open transaction has written.
	pages int64
}

func (w *writer) now() time.Time { return w.s.cfg.Now() }

// run is the writer's goroutine: groups and slices take turns.
func (w *writer) run() {
	watch := time.NewTimer(watchInterval)
	defer watch.Stop()
	var backup lockYielder
	w.writes.Run(w, func(idle bool) {
		if idle && len(w.background) == 0 {
			select {
			case <-w.writes.Ready():
			case <-watch.C:
				watch.Reset(tick.Until(watchInterval))
				w.watch()
			}
			return
		}
		select {
		case <-watch.C:
			watch.Reset(tick.Until(watchInterval))
			w.watch()
			backup.yield(w.db)
		default:
		}
	}, w.slice)
	for len(w.background) > 0 {
		w.finish(w.nextBackground(), ErrStopped)
	}
}

// slice runs one step of the background work, if there is any.
func (w *writer) slice() {
	if len(w.background) > 0 {
		w.s.stats.slices.Add(1)
		w.writes.Alone(w.nextBackground())
	}
}

func (w *writer) nextBackground() request {
	r := w.background[0]
	w.background = w.background[1:]
	return r
}

// Apply implements sqldb.Store. Only an error of the database spoils the
// transaction.
func (w *writer) Apply(r request) sqldb.Outcome {
	more, err := w.apply(r)
	return sqldb.Outcome{Err: err, Spoiled: sqldb.FromSQLite(err), More: more}
}

// apply runs r inside a savepoint (S21); a failure leaves no trace.
func (w *writer) apply(r request) (more bool, err error) {
	before, pages := w.cur, w.pages
	if err := w.db.Exec("SAVEPOINT request"); err != nil {
		return false, err
	}
	more, err = applyRecovering(r, w)
	if err == nil {
		return more, w.db.Exec("RELEASE request")
	}
	if sqldb.FromSQLite(err) {
		return false, err
	}
	w.cur, w.pages = before, pages
	if undo := w.db.Exec("ROLLBACK TO request"); undo != nil {
		return false, errors.Join(err, undo)
	}
	return false, errors.Join(err, w.db.Exec("RELEASE request"))
}

// applyRecovering turns a panic in a request, such as in its iterator, into an
// error.
func applyRecovering(r request, w *writer) (more bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			more, err = false, fmt.Errorf("store: request panicked: %v", p)
		}
	}()
	return r.apply(w)
}

// Begin implements sqldb.Store.
func (w *writer) Begin() error {
	if err := w.file.Guard.Check(); err != nil {
		return err
	}
	err := w.file.Begin()
	if err == nil {
		if err = w.refresh(); err != nil {
			w.Rollback()
		}
	}
	w.cur = w.saved
	w.pages = 0
	w.timestamp = isoTime(w.now())
	return err
}

// load reads the counters. It ends this run's epoch if another process has
// issued numbers (S30).
func (w *writer) load() error {
	c := w.saved
	for _, f := range []struct {
		value *int64
		query string
	}{
		{&c.last, "SELECT CAST(value AS INTEGER) FROM relay_meta WHERE key = 'last_seq'"},
		{&c.total, "SELECT CAST(value AS INTEGER) FROM relay_meta WHERE key = 'total_bytes'"},
		{&c.owners, "SELECT count(*) FROM owners"},
	} {
		n, err := w.db.Int(f.query)
		if err != nil {
			return err
		}
		*f.value = n
	}
	if c.last != w.saved.last {
		c.epoch = 0
	}
	w.saved = c
	return nil
}

// Commit writes the counters and commits.
func (w *writer) Commit() error {
	if w.cur.last != w.saved.last {
		if err := w.saveEpoch(); err != nil {
			return err
		}
		if err := setMeta(w.db, metaLastSeq, w.cur.last); err != nil {
			return err
		}
	}
	if w.cur.total != w.saved.total {
		if err := setMeta(w.db, metaTotalBytes, w.cur.total); err != nil {
			return err
		}
	}
	if err := w.writes.Commit(w.file, w.pages); err != nil {
		return err
	}
	w.saved = w.cur
	w.s.stats.publish(w.saved)
	return nil
}

// Rollback undoes the transaction and its changes in memory.
func (w *writer) Rollback() {
	w.db.Rollback()
	w.cur = w.saved
}

// Answer ends a request after its transaction, or queues its next slice.
func (w *writer) Answer(r request, o sqldb.Outcome) {
	if o.Err == nil {
		r.committed(w)
	}
	if o.Err == nil && o.More {
		w.background = append(w.background, r)
		return
	}
	noRoom := errors.Is(o.Err, ErrQuota) || errors.Is(o.Err, ErrRelayFull)
	if c, ok := r.(compactable); ok && noRoom && c.mayCompact() && w.compactThen(c.owner(), r) {
		return
	}
	w.finish(r, o.Err)
}

func (w *writer) finish(r request, err error) {
	w.s.stats.failure(err)
	w.suspect = w.suspect || sqldb.FromSQLite(err)
	if _, internal := r.(internalRequest); !internal {
		w.writes.Release(r.bytes())
	}
	r.answer(w, err)
}

// internalRequest marks work that did not come through the queue.
type internalRequest interface{ internal() }
