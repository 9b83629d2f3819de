package sqldb

import (
	"sync/atomic"
	"time"
)

// groupBytes limits a group, because a failed one is written again.
const groupBytes = 8 << 20

// maxGroupTime limits how long a group grows, even after the disk has stalled.
const maxGroupTime = 50 * time.Millisecond

// The limits of a group's wait for returning clients. Timers are too coarse for a
// shorter one, and a stall of the disk must not cause a longer one.
const (
	minReturnWait = time.Millisecond
	maxReturnWait = 20 * time.Millisecond
)

// checkpointSpacing is the time between checkpoints, in commits. A checkpoint
// costs three syncs: of the WAL, the database and the restarted WAL's header.
const checkpointSpacing = 30

// Store is the part of a Writer's transactions that knows the tables. All calls
// come from the writer's goroutine.
type Store[R any] interface {
	// Begin opens a transaction. After an error none is open.
	Begin() error
	// Apply runs r in the open transaction. After a rollback it is called again.
	Apply(r R) Outcome
	// Commit ends the transaction with Writer.Commit. Rollback follows an error.
	Commit() error
	// Rollback undoes the transaction and its changes in memory.
	Rollback()
	// Answer receives the final outcome of r, with no transaction open. It calls
	// Release, unless it keeps r for Alone.
	Answer(r R, o Outcome)
}

// Outcome is the result of a request.
type Outcome struct {
	Err     error
	Spoiled bool // Err has made the transaction unusable
	More    bool // the request needs another transaction
}

// Writer commits queued requests in groups, so that a burst shares one fsync and
// a lone request is not delayed. Any goroutine may use the Queue, Stats and
// TakeLoad. The rest belongs to the goroutine that calls Run.
type Writer[R any] struct {
	*Queue[R]

	// Owned by the goroutine.
	MaxGroup     int           // requests in one transaction
	MinGroupTime time.Duration // see groupTime
	AwaitReturns bool          // see expectReturns
	store        Store[R]
	group        []applied[R]
	db           *DB // of the last commit
	lastCommit   time.Duration
	walPages     int64     // estimated growth since the last checkpoint
	checkpointed time.Time // when that ended
	expected     int       // requests that the next group waits for
	expectedBy   time.Time // until when it does

	// Atomic. Only the goroutine raises them.
	groups, requests, checkpoints       atomic.Uint64
	largestGroup, commitTime, maxCommit atomic.Int64
	peak                                Peak
}

type applied[R any] struct {
	request R
	outcome Outcome
}

// NewWriter returns a writer that commits up to maxGroup of q's requests at once.
func NewWriter[R any](q *Queue[R], maxGroup int) *Writer[R] {
	return &Writer[R]{Queue: q, MaxGroup: maxGroup, MinGroupTime: time.Millisecond}
}

// Run writes until Stop, and then fails the requests that are still queued.
//
// Each turn calls await, runs a group and calls background, so that neither
// the requests nor the store's own work can starve the other. If idle is true,
// await should sleep until Ready signals or the store has work.
func (w *Writer[R]) Run(s Store[R], await func(idle bool), background func()) {
	w.store = s
	for {
		waiting, stopped := w.State()
		await(waiting == 0 && !stopped)
		if waiting, stopped = w.State(); stopped {
			w.refuse(waiting, w.stopped)
			return
		}
		if waiting > 0 {
			w.runGroup(waiting)
		}
		background()
		if w.checkpointDue() {
			w.walPages = 0
			w.checkpoints.Add(1)
			w.db.BoundWAL()
			w.checkpointed = time.Now()
		}
	}
}

// checkpointDue reports whether to run a checkpoint now. On a slow disk the WAL
// may grow further first, so that checkpoints do not take most of the time.
func (w *Writer[R]) checkpointDue() bool {
	if w.walPages >= AutoCheckpointPages {
		return true
	}
	return w.walPages >= checkpointPages && time.Since(w.checkpointed) >= checkpointSpacing*w.lastCommit
}

// runGroup runs queued requests, including new arrivals, in one transaction. If
// that cannot begin, it fails only the requests that were already waiting. If it
// fails later, they are retried one by one, so that a bad request does not fail
// the others.
func (w *Writer[R]) runGroup(waiting int) {
	if err := w.store.Begin(); err != nil {
		w.refuse(min(waiting, w.MaxGroup), err)
		return
	}
	committed := w.fillGroup() && w.commitGroup(len(w.group)) == nil
	if !committed {
		w.store.Rollback()
	} else if w.AwaitReturns {
		w.expectReturns()
	}
	for i, a := range w.group {
		w.group[i] = applied[R]{}
		if committed {
			w.store.Answer(a.request, a.outcome)
		} else {
			w.Alone(a.request)
		}
	}
}

// fillGroup applies requests until the queue is empty or the group is full. It
// reports whether the transaction can be committed.
func (w *Writer[R]) fillGroup() bool {
	w.group = w.group[:0]
	began := time.Now()
	for size := int64(0); ; {
		r, bytes, ok := w.take()
		if !ok {
			if w.awaitReturn() {
				continue
			}
			return true
		}
		o := w.store.Apply(r)
		w.group = append(w.group, applied[R]{r, o})
		size += bytes
		if o.Spoiled || len(w.group) >= w.MaxGroup || size >= groupBytes || time.Since(began) >= w.groupTime() {
			return !o.Spoiled
		}
	}
}

// expectReturns has the next group wait briefly for the clients that are about to
// be answered, besides those that are queued.
//
// Clients that wait for each answer otherwise split into two halves: one half's
// next requests arrive just after the other half's commit has begun, so every
// request waits for two commits. Waiting for half a commit at most costs less than
// that, and a lone client never waits.
func (w *Writer[R]) expectReturns() {
	waiting, _ := w.State()
	w.expected = 0
	if wait := min(w.lastCommit/2, maxReturnWait); wait >= minReturnWait {
		w.expected = len(w.group) + waiting
		w.expectedBy = time.Now().Add(wait)
	}
}

// awaitReturn sleeps if the open group still expects a request. It reports whether
// to look at the queue again.
func (w *Writer[R]) awaitReturn() bool {
	if len(w.group) >= w.expected {
		return false
	}
	left := time.Until(w.expectedBy)
	if _, stopped := w.State(); stopped || left <= 0 {
		return false
	}
	select {
	case <-w.Ready():
	case <-time.After(left):
	}
	return true
}

// groupTime returns how long a group may keep growing: three times the last
// commit, between MinGroupTime and maxGroupTime. A busy writer then spends
// about a quarter of its time in commits, on a slow disk as on a fast one.
func (w *Writer[R]) groupTime() time.Duration {
	return max(min(3*w.lastCommit, maxGroupTime), w.MinGroupTime)
}

// refuse fails up to count queued requests with err.
func (w *Writer[R]) refuse(count int, err error) {
	for range count {
		if r, _, ok := w.take(); ok {
			w.store.Answer(r, Outcome{Err: err})
		}
	}
}

// Alone runs r in a transaction of its own, and answers it.
func (w *Writer[R]) Alone(r R) {
	if err := w.store.Begin(); err != nil {
		w.store.Answer(r, Outcome{Err: err})
		return
	}
	o := w.store.Apply(r)
	if !o.Spoiled {
		if err := w.commitGroup(1); err != nil {
			o = Outcome{Err: err, Spoiled: true}
		}
	}
	if o.Spoiled {
		w.store.Rollback()
	}
	w.store.Answer(r, o)
}

// commitGroup has the store commit, and counts a success.
func (w *Writer[R]) commitGroup(requests int) error {
	if err := w.store.Commit(); err != nil {
		return err
	}
	w.peak.Observe(w.lastCommit)
	w.groups.Add(1)
	w.requests.Add(uint64(requests))
	w.commitTime.Add(int64(w.lastCommit))
	w.largestGroup.Store(max(w.largestGroup.Load(), int64(requests)))
	w.maxCommit.Store(max(w.maxCommit.Load(), int64(w.lastCommit)))
	return nil
}

// Commit commits d's open transaction, which has written about that many pages.
func (w *Writer[R]) Commit(d *DB, pages int64) error {
	began := time.Now()
	if err := d.Writer.Exec("COMMIT"); err != nil {
		return err
	}
	w.db, w.lastCommit = d, time.Since(began)
	w.walPages += pages
	return nil
}

// WriterStats are a Writer's counters since the start.
type WriterStats struct {
	Groups, Requests      uint64 // commits, and the requests in them
	MaxGroup              int
	CommitTime, MaxCommit time.Duration // of all commits; of the longest
	Checkpoints           uint64        // without SQLite's automatic ones
}

// Stats returns the counters.
func (w *Writer[R]) Stats() WriterStats {
	return WriterStats{
		Groups: w.groups.Load(), Requests: w.requests.Load(), MaxGroup: int(w.largestGroup.Load()),
		CommitTime: time.Duration(w.commitTime.Load()), MaxCommit: time.Duration(w.maxCommit.Load()),
		Checkpoints: w.checkpoints.Load(),
	}
}

// TakeLoad returns the load of a store that has written so many events, and
// resets its longest commit.
func (w *Writer[R]) TakeLoad(events uint64) Load {
	_, queued := w.Load()
	return Load{
		Commits: w.groups.Load(), Events: events, LongestCommit: w.peak.Take(),
		QueuedBytes: queued, QueueLimit: w.maxBytes,
	}
}
