package syncstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Limits of a group (see also sqldb.GroupTime) and of a slice (S38).
const (
	groupCount = 256
	groupBytes = 8 << 20
	sliceRows  = 2000
	sliceTime  = 10 * time.Millisecond
)

// writer owns the write connection. Its fields belong to its goroutine.
type writer struct {
	s       *Store
	file    *sqldb.DB
	db      *sqldb.Conn // file.Writer
	queue   *queue
	started time.Time

	// saved is the committed state; cur includes the open transaction.
	saved, cur counters
	// dataVersion detects commits by other processes.
	dataVersion int64
	// suspect: the database has failed, and no probe has succeeded since.
	suspect bool
	// stamp is the time of the open transaction, in timeLayout (S9).
	stamp string

	// maxGroup is Config.GroupCount.
	maxGroup   int
	lastCommit time.Duration
	leastGroup time.Duration // sqldb.MinGroupTime
	group      []outcome
	background []request
	// compacting is the running compaction (S37), if any. sweepFailed requests a
	// retry of the closed owners' sweeps.
	compacting  *compactAll
	sweepFailed bool
	// quotaCompactions holds the compactions that requests wait for (S23a), by
	// owner; compactedOwners the owners that got no event since such a compaction.
	quotaCompactions map[string]*compactFirst
	compactedOwners  map[string]struct{}
	// Estimated pages written since the last checkpoint, and by the open
	// transaction.
	walPages, pages int64
}

// outcome is a request and its result.
type outcome struct {
	r    request
	more bool
	err  error
}

func (w *writer) now() time.Time { return w.s.cfg.Now() }

// run is the writer's goroutine: groups and slices take turns.
func (w *writer) run() {
	watch := time.NewTicker(watchInterval)
	defer watch.Stop()
	var backup lockYielder
	for {
		waiting, stopped := w.queue.State()
		if stopped {
			w.refuseAll()
			return
		}
		if waiting == 0 && len(w.background) == 0 {
			select {
			case <-w.queue.Ready():
			case <-watch.C:
				w.watch()
			}
			continue
		}
		select {
		case <-watch.C:
			w.watch()
			backup.yield(w.db)
		default:
		}
		if waiting > 0 {
			w.runGroup(waiting)
		}
		if len(w.background) > 0 {
			r := w.background[0]
			w.background = w.background[1:]
			w.s.stats.slices.Add(1)
			w.alone(r)
		}
		if w.walPages >= sqldb.CheckpointPages {
			w.walPages = 0
			w.s.stats.checkpoints.Add(1)
			w.file.BoundWAL()
		}
	}
}

// refuseAll fails all pending requests after the queue has stopped.
func (w *writer) refuseAll() {
	for r := w.queue.Take(); r != nil; r = w.queue.Take() {
		w.finish(r, ErrStopped)
	}
	rest := w.background
	w.background = nil
	for _, r := range rest {
		w.finish(r, ErrStopped)
	}
	if len(w.background) > 0 { // pushes that waited for a compaction
		w.refuseAll()
	}
}

// runGroup runs queued requests, including new arrivals, in one transaction.
//
// If that cannot begin, it fails only the requests that were already waiting.
func (w *writer) runGroup(waiting int) {
	w.group = w.group[:0]
	if err := w.begin(); err != nil {
		w.refuseGroup(min(waiting, groupCount), err)
		return
	}
	began := time.Now()
	var size int64
	for len(w.group) < w.maxGroup && size < groupBytes && time.Since(began) < sqldb.GroupTime(w.lastCommit, w.leastGroup) {
		r := w.queue.Take()
		if r == nil {
			break
		}
		size += r.bytes()
		o := outcome{r: r}
		o.more, o.err = w.apply(r)
		w.group = append(w.group, o)
		if sqldb.FromSQLite(o.err) {
			w.rollback()
			w.retryEach()
			return
		}
	}
	if err := w.commit(len(w.group)); err != nil {
		w.rollback()
		if len(w.group) == 1 {
			w.group[0].err = err
			w.settle(w.group[0])
			return
		}
		w.retryEach()
		return
	}
	for i := range w.group {
		w.settle(w.group[i])
		w.group[i] = outcome{}
	}
}

// refuseGroup fails up to count queued requests with err.
func (w *writer) refuseGroup(count int, err error) {
	for range count {
		r := w.queue.Take()
		if r == nil {
			return
		}
		w.finish(r, err)
	}
}

// retryEach retries the requests of a failed group one by one, so that a bad
// request does not fail the others.
func (w *writer) retryEach() {
	for i := range w.group {
		w.alone(w.group[i].r)
		w.group[i] = outcome{}
	}
}

// alone runs one request, or its next slice, in a transaction of its own.
func (w *writer) alone(r request) {
	o := outcome{r: r}
	if err := w.begin(); err != nil {
		o.err = err
		w.settle(o)
		return
	}
	o.more, o.err = w.apply(r)
	if sqldb.FromSQLite(o.err) {
		w.rollback()
	} else if err := w.commit(1); err != nil {
		w.rollback()
		o.err = err
	}
	w.settle(o)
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

func (w *writer) begin() error {
	if err := w.file.Guard.Check(); err != nil {
		return err
	}
	err := w.file.Turnstile.Pass(w.db.Begin)
	if err == nil {
		if err = w.refresh(); err != nil {
			w.rollback()
		}
	}
	w.cur, w.pages, w.stamp = w.saved, 0, isoTime(w.now())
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

// commit writes the counters and commits.
func (w *writer) commit(requests int) error {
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
	began := time.Now()
	if err := w.db.Exec("COMMIT"); err != nil {
		return err
	}
	w.lastCommit = time.Since(began)
	w.s.stats.group(requests, w.lastCommit)
	w.saved = w.cur
	w.s.stats.publish(w.saved)
	w.walPages += w.pages
	return nil
}

// rollback undoes the transaction and its changes in memory.
func (w *writer) rollback() {
	w.db.Rollback()
	w.cur = w.saved
}

// settle answers a request after its transaction, or queues its next slice.
func (w *writer) settle(o outcome) {
	if o.err == nil {
		o.r.committed(w)
	}
	if o.err == nil && o.more {
		w.background = append(w.background, o.r)
		return
	}
	if c, ok := o.r.(compactable); ok && errors.Is(o.err, ErrQuota) && c.mayCompact() && w.compactThen(c.owner(), o.r) {
		return
	}
	w.finish(o.r, o.err)
}

func (w *writer) finish(r request, err error) {
	w.s.stats.failure(err)
	w.suspect = w.suspect || sqldb.FromSQLite(err)
	if _, internal := r.(internalRequest); !internal {
		w.queue.Release(r.bytes())
	}
	r.answer(w, err)
}

// internalRequest marks work that did not come through the queue.
type internalRequest interface{ internal() }
