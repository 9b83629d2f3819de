package history

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/share"
)

// recordCost estimates the memory of a waiting record beyond its text.
const recordCost = 512

// SharedWait is how long a submission of EnqueueShared may wait for others (R1910).
const SharedWait = 25 * time.Millisecond

// sharedEnoughBytes is the size of the queue at which a commit starts without waiting for
// SharedWait. It is less than a full batch, to leave room for what arrives until the writer
// wakes. That would otherwise overflow the batch, and need a commit of its own.
const sharedEnoughBytes = maxBatchBytes * 7 / 8

// waiter is a submission or a barrier.
type waiter struct {
	Origin
	// The kind and fleet of the first record, copied here. The writer scans the whole queue for
	// them before each commit, and reading each record would cost a cache miss.
	kind  Kind
	fleet string

	records      []Record
	bytes        int
	durableBytes int            // without those of transient records
	account      *share.Account // of a submission's fleet
	deadline     time.Time      // zero for none
	done         func(error)    // nil once it is taken to be called
}

func (w *waiter) deletes() bool { return w.kind.IsMarker() }
func (w *waiter) erases() bool  { return w.kind == KindErase }

func (w *waiter) isErased() bool { return w.Fleet != nil && w.Fleet.Erased() }

// hasTimedOut reports whether a submission has been told ErrTimeout. It needs mu.
func (w *waiter) hasTimedOut() bool { return w.done == nil && !w.deadline.IsZero() }

func (w *waiter) cost() int64 { return int64(w.bytes + len(w.records)*recordCost) }

// callbacks are taken under the journal's lock and run outside it.
type callbacks []func(error)

func takeCallbacks(waiters []*waiter) callbacks {
	calls := make(callbacks, 0, len(waiters))
	for _, w := range waiters {
		if w.done != nil {
			calls, w.done = append(calls, w.done), nil
		}
	}
	return calls
}

func (c callbacks) run(err error) {
	for _, done := range c {
		done(err)
	}
}

// Submit appends the records of one fleet, all or none. The slice is transferred,
// and the texts are shared. Unless it returns an error (ErrFull, ErrClosed), it calls done
// once: with nil when the records are stored and applied, or with ErrTimeout,
// ErrRejected, ErrReplaced, ErrErased or ErrClosed. A sender's and a session's submissions keep
// their order.
func (j *Journal) Submit(records []Record, done func(error)) error {
	return j.SubmitFrom(Origin{}, records, done)
}

// SubmitFrom is Submit for records that may hold a question, or whose fleet may be erased.
func (j *Journal) SubmitFrom(from Origin, records []Record, done func(error)) error {
	defer j.Flush()
	return j.submit(&waiter{Origin: from, records: records, deadline: time.Now().Add(j.cfg.Wait), done: done}, false)
}

// Enqueue is Submit for a socket, whose events must have no holes: it never
// times out. After ErrFull the caller must offer the same records again. The
// caller must call Flush after the last records that it has at hand. It gets the slice back
// when done is called with nil.
func (j *Journal) Enqueue(from Origin, records []Record, done func(error)) error {
	return j.submit(&waiter{Origin: from, records: records, done: done}, false)
}

// EnqueueShared is Enqueue for records that may wait for others, and needs no Flush. They
// go with the next commit, which begins after SharedWait at the latest.
func (j *Journal) EnqueueShared(from Origin, records []Record, done func(error)) error {
	return j.submit(&waiter{Origin: from, records: records, done: done}, true)
}

// SubmitAhead is SubmitFrom for transient records that need not follow earlier
// submissions. If the log would not take them anyway, they do not wait for it,
// so a full disk does not delay them. The caller bounds the number of calls.
func (j *Journal) SubmitAhead(from Origin, records []Record, done func(error)) error {
	j.mu.Lock()
	queue := j.state.CarriesTransient || j.stats.Restoring || j.closing
	j.mu.Unlock()
	if queue {
		from.Awaited = true
		return j.SubmitFrom(from, records, done)
	}
	j.Flush()
	go func() {
		j.apply(0, nil, records)
		done(nil)
	}()
	return nil
}

func (j *Journal) submit(w *waiter, mayWait bool) error {
	arrived := time.Since(j.made)
	for i := range w.records {
		r := &w.records[i]
		r.arrived = arrived
		w.bytes += r.size()
		if r.Kind != KindTransient {
			w.durableBytes += r.size()
		}
	}
	if len(w.records) > 0 {
		w.kind, w.fleet = w.records[0].Kind, w.records[0].Fleet
	}
	w.account = j.budget.Account(w.fleet)
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closing {
		return ErrClosed
	}
	if !w.account.HasRoom() {
		j.stats.Refused++
		return fmt.Errorf("%w: this fleet has used its share of %d bytes (fixed limit)", ErrFull, j.cfg.BudgetBytes)
	}
	if !w.deadline.IsZero() {
		j.expireIn(j.cfg.Wait)
	}
	w.account.Charge(w.cost())
	j.queue = append(j.queue, w)
	switch {
	case !mayWait:
		j.due = true
	case len(j.queue) == 1:
		j.due = false
		j.sharedBytes = w.bytes
		j.shared.Reset(SharedWait)
	case !j.due:
		j.sharedBytes += w.bytes
		if j.sharedBytes >= sharedEnoughBytes {
			j.flushLocked()
		}
	}
	return nil
}

// Flush starts a commit unless one is being written. It does not wait. Enqueue leaves this to
// its caller, because otherwise the first event of a burst would be committed alone, and cost
// every consumer an extra write.
func (j *Journal) Flush() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.flushLocked()
}

func (j *Journal) flushLocked() {
	j.due = true
	isWriting := len(j.commits) > 0 && !j.commits[len(j.commits)-1].final
	if !isWriting && len(j.queue) > 0 {
		j.wakeWriter.send()
	}
}

// HasRoom reports whether the budget admits another submission of the fleet, of any size.
func (j *Journal) HasRoom(fleet string) bool { return j.budget.Account(fleet).HasRoom() }

// release returns a submission's budget. A barrier has none.
func (j *Journal) release(w *waiter) {
	if w.account != nil {
		w.account.Give(w.cost())
	}
}

// expireIn arms the one timer for all deadlines, unless it is armed. It needs mu.
func (j *Journal) expireIn(d time.Duration) {
	if j.expiry == nil {
		j.expiry = time.AfterFunc(d, j.expire)
	}
}

// expire fails the waiters whose deadline has passed. Those that are already in a commit keep
// their memory charged to the budget until the commit's outcome is known.
func (j *Journal) expire() {
	j.mu.Lock()
	j.expiry = nil
	now := time.Now()
	late := func(w *waiter) bool { return !w.deadline.IsZero() && !w.deadline.After(now) }
	var expired []*waiter
	var next time.Time
	for _, w := range j.waiters() {
		if late(w) {
			expired = append(expired, w)
		} else if !w.deadline.IsZero() && (next.IsZero() || w.deadline.Before(next)) {
			next = w.deadline
		}
	}
	if !next.IsZero() {
		j.expireIn(max(next.Sub(now), j.cfg.Wait/100)) // bounds the rate of these scans
	}
	calls := takeCallbacks(expired)
	j.stats.Timeouts += int64(len(calls))
	for _, w := range j.queue {
		if late(w) {
			j.release(w)
		}
	}
	j.queue = slices.DeleteFunc(j.queue, late)
	j.barriers = slices.DeleteFunc(j.barriers, late)
	j.asked = slices.DeleteFunc(j.asked, late)
	j.mu.Unlock()
	j.wakeWriter.send() // Close may wait for an empty queue
	calls.run(fmt.Errorf("%w: waited %s (fixed limit)", ErrTimeout, j.cfg.Wait))
}
