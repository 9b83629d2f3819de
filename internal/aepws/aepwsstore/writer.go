package aepwsstore

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// groupBytes limits a commit, along with Config.GroupCount and sqldb.GroupTime,
// because a failed group is written again.
const groupBytes = 8 << 20

// readerCount is how many pages can be read at once; further reads wait.
const readerCount = 4

// writer makes all transactions. Its fields belong to its goroutine.
type writer struct {
	l     *Log
	queue *queue
	db    *sqldb.DB // nil until something was stored
	timer *time.Timer

	// saved is the committed state; cur includes the open transaction.
	saved, cur counters
	// dataVersion detects commits by other processes.
	dataVersion int64
	// now is the time of the open transaction, in Unix milliseconds.
	now int64
	// The open transaction's new events, and its count of duplicates.
	fresh      []Stored
	duplicates uint64
	group      []outcome

	maxGroup              int // Config.GroupCount
	maxDead, maxDeadBytes int64
	lastCommit            time.Duration
	leastGroup            time.Duration // sqldb.MinGroupTime

	// pollAt is when watch runs next. probeAt is when it next tests a log that
	// has failed, with a write of failedBytes.
	pollAt, probeAt time.Time
	failedBytes     int64
	// retryAt is when retention is tried again, after a failure.
	retryAt time.Time
	// Estimated pages written since the last checkpoint, and by the open
	// transaction.
	walPages, pages int64
}

// outcome is a request and its result.
type outcome struct {
	r   request
	err error
}

func newWriter(l *Log) *writer {
	return &writer{
		l: l, queue: l.queue, timer: time.NewTimer(time.Hour),
		maxGroup: l.cfg.GroupCount, leastGroup: sqldb.MinGroupTime,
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
	w.db, w.saved, w.cur = d, n, n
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
	for {
		waiting, stopped := w.queue.State()
		if stopped {
			w.refuse(w.l.cfg.QueueCount, ErrStopped)
			return
		}
		if sleep := min(w.due(), time.Until(w.pollAt)); waiting == 0 && sleep > 0 {
			w.timer.Reset(sleep)
			select {
			case <-w.queue.Ready():
			case <-w.timer.C:
			case result := <-w.l.refreshes:
				result <- w.poll()
			}
			continue
		}
		w.serveRefreshes()
		if waiting > 0 {
			w.runGroup(waiting)
		}
		if w.due() == 0 {
			w.slice()
		}
		if !time.Now().Before(w.pollAt) {
			w.watch()
		}
		if w.walPages >= sqldb.CheckpointPages {
			w.walPages = 0
			w.l.stats.checkpoints.Add(1)
			w.db.BoundWAL()
		}
	}
}

// refuse fails up to n queued requests with err.
func (w *writer) refuse(n int, err error) {
	for range n {
		r := w.queue.Take()
		if r == nil {
			return
		}
		w.finish(outcome{r, err})
	}
}

// runGroup runs queued requests, including new arrivals, in one transaction. If
// that cannot begin, it fails only the requests that were already waiting.
func (w *writer) runGroup(waiting int) {
	if err := w.begin(); err != nil {
		w.refuse(min(waiting, w.maxGroup), err)
		return
	}
	w.group = w.group[:0]
	began := time.Now()
	var size int64
	for len(w.group) < w.maxGroup && size < groupBytes && time.Since(began) < sqldb.GroupTime(w.lastCommit, w.leastGroup) {
		r := w.queue.Take()
		if r == nil {
			break
		}
		size += r.bytes()
		o := outcome{r: r, err: r.apply(w)}
		w.group = append(w.group, o)
		if o.err != nil && !errors.Is(o.err, ErrDuplicateID) {
			w.rollback()
			w.retryEach()
			return
		}
	}
	if err := w.commit(len(w.group)); err != nil {
		w.retryEach()
		return
	}
	w.settle()
}

// settle answers the group, whose transaction has ended.
func (w *writer) settle() {
	for i, o := range w.group {
		w.group[i] = outcome{}
		w.finish(o)
	}
}

func (w *writer) finish(o outcome) {
	w.l.stats.failure(o.err)
	w.noteFailure(o.err, o.r.bytes())
	w.queue.Release(o.r.bytes())
	o.r.answer(o.err)
}

// retryEach retries the requests of a failed group one by one, so that a bad
// request does not fail the others.
func (w *writer) retryEach() {
	for i := range w.group {
		o := &w.group[i]
		if o.err = w.begin(); o.err == nil {
			o.err = w.alone(o.r)
		}
		w.finish(*o)
		*o = outcome{}
	}
}

func (w *writer) alone(r request) error {
	if err := r.apply(w); err != nil {
		w.rollback()
		return err
	}
	return w.commit(1)
}

func (w *writer) begin() error {
	if w.db == nil {
		if err := w.openLate(); err != nil {
			return err
		}
	}
	if err := w.db.Guard.Check(); err != nil {
		return err
	}
	if err := w.db.Turnstile.Pass(w.db.Writer.Begin); err != nil {
		return fmt.Errorf("event log: begin: %w", err)
	}
	if err := w.catchUp(); err != nil {
		w.rollback()
		return err
	}
	w.cur, w.pages, w.fresh, w.duplicates = w.saved, 0, w.fresh[:0], 0
	w.now = w.l.cfg.Now().UnixMilli()
	return nil
}

// commit applies retention, commits and announces the new events. On error it
// rolls back.
func (w *writer) commit(requests int) error {
	if err := w.commitInside(); err != nil {
		w.rollback()
		return fmt.Errorf("event log: commit: %w", err)
	}
	w.l.stats.group(requests, w.lastCommit)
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
	began := time.Now()
	if err := w.db.Writer.Exec("COMMIT"); err != nil {
		return err
	}
	w.lastCommit = time.Since(began)
	return nil
}

// afterCommit publishes the result of a commit (AEPWSSTORE-3).
func (w *writer) afterCommit() {
	w.l.stats.afterCommit(&w.saved, &w.cur, w.fresh, w.duplicates)
	w.saved = w.cur
	w.walPages += w.pages
	w.l.state.Store(w.saved.state())
	if len(w.fresh) > 0 {
		w.clearFailure()
		w.l.cfg.Committed(w.fresh)
		clear(w.fresh) // do not keep their texts alive
		w.fresh = w.fresh[:0]
	}
}

// rollback undoes the transaction and its changes in memory.
func (w *writer) rollback() {
	w.db.Writer.Rollback()
	w.cur = w.saved
	clear(w.fresh)
	w.fresh = w.fresh[:0]
}
