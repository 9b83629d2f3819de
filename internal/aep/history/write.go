package history

import (
	"cmp"
	"errors"
	"time"
)

// writer is the goroutine that appends.
type writer struct {
	*Journal
	packer packer
	serial uint64
	probe  waitProbe
	// smallUntil ends the time in which a commit has only the bytes of one batch.
	smallUntil time.Time
	// suspects is how many submissions at the front of the queue include one that is too large.
	suspects int
	// retriedSince is when the commit began whose submissions went back to the queue, or zero.
	retriedSince time.Time
	// failingSince is when the log began to fail, or zero if it has stored a commit since.
	failingSince time.Time
}

// smallPeriod is how long commits stay small after the log has rejected a large one. Its
// volume may be nearly full, or NATS may allow few messages in an atomic batch.
const smallPeriod = time.Minute

// errSplit says that a commit is not stored, and must be made again in smaller ones.
var errSplit = errors.New("the commit is too large")

// errHalve says that a commit is not stored, because one of its submissions is too large. Halving
// it again and again finds that one, which then fails alone.
var errHalve = errors.New("a submission of the commit is too large")

// write appends one commit after another, and stops the journal once Close has
// been called and nothing waits.
func (j *Journal) write() {
	defer j.stop(ErrClosed)
	w := writer{Journal: j}
	for c := w.nextCommit(); c != nil; c = w.nextCommit() {
		err := w.store(c)
		if j.ctx.Err() != nil {
			return
		}
		j.mu.Lock()
		if errors.Is(err, errSplit) {
			w.smallUntil = time.Now().Add(smallPeriod)
		}
		w.suspects = max(w.suspects-len(c.waiters), 0)
		if errors.Is(err, errHalve) {
			w.suspects = len(c.waiters)
		}
		if errors.Is(err, errSplit) || errors.Is(err, errHalve) || errors.Is(err, errUnstored) {
			w.retriedSince = c.firstBegan
			j.commits = j.commits[:len(j.commits)-1]
			j.requeueLocked(c.waiters)
		} else {
			c.final, c.err = true, err
		}
		j.mu.Unlock()
		j.finishCommits()
	}
	j.saveLast()
	j.syncLast()
}

// nextCommit waits for submissions and takes them off the queue. It returns nil when
// the journal stops.
func (w *writer) nextCommit() *commit {
	for w.ctx.Err() == nil {
		c, closed := w.takeCommit()
		if c != nil || closed {
			return c
		}
		select {
		case <-w.wakeWriter:
		case <-w.shared.C:
			w.mu.Lock()
			w.due = true
			w.mu.Unlock()
		case <-w.ctx.Done():
		}
	}
	return nil
}

// takeCommit begins a commit if any submissions are due. closed says that none will be, and
// that all submitters have been told.
func (w *writer) takeCommit() (c *commit, closed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		w.retriedSince = time.Time{}
		return nil, w.closing && len(w.commits) == 0
	}
	if w.stats.Restoring || (!w.due && !w.closing) || len(w.commits) == maxCommits {
		return nil, false
	}
	if len(w.commits) > 0 && w.commits[0].erases() { // failErased must see its effect
		return nil, false
	}
	largest := w.limitLocked()
	limit := commitSize{largest.records, min(largest.bytes, w.wantedBytes)}
	if w.probe.isDue() {
		limit = commitSize{}
	}
	n, size := w.lengthLocked(w.queue, limit)
	if n < len(w.queue) {
		// Questions may make a commit larger than is wanted, or one large request would shut them out.
		front := promoteQuestions(w.queue, limit)
		n, size = w.lengthLocked(w.queue, limit)
		if n < front {
			n, size = w.lengthLocked(w.queue[:front], largest)
		}
	}
	c = &commit{began: time.Now(), waiters: w.queue[:n:n], size: size, before: w.stats}
	c.firstBegan = cmp.Or(w.retriedSince, c.began)
	w.retriedSince = time.Time{}
	c.report.Fullness = size.fractionOf(largest)
	w.meter.add(c.began.Sub(w.made), size.records)
	w.commits = append(w.commits, c)
	w.queue = w.queue[n:]
	w.shared.Stop()
	return c, false
}

// maxCommits are in progress at once: one is applied while the next is written.
const maxCommits = 2

// limitLocked returns how large the next commit may be.
func (w *writer) limitLocked() commitSize {
	if w.log.multi == nil || time.Now().Before(w.smallUntil) {
		return commitSize{}
	}
	bytes := min(maxCommitBytes, w.cfg.LiveBytes/liveWindowShare, w.log.multi.CommitBytes())
	if w.state.MaxBytes > 0 {
		bytes = min(bytes, w.state.MaxBytes/logShare)
	}
	return commitSize{w.cfg.LiveEvents / liveWindowShare, int(bytes)}
}

// lengthLocked returns how many of a queue's first submissions fit in one commit.
func (w *writer) lengthLocked(queue []*waiter, limit commitSize) (n int, size commitSize) {
	if w.suspects > 0 {
		queue = queue[:min(len(queue), (w.suspects+1)/2)]
	}
	first := queue[0]
	for n, next := range queue {
		larger := size
		larger.add(next)
		mixes := w.log.fleets != nil && next.deletes() != first.deletes() // see NewBatch
		hasErasure := next.erases() || first.erases()
		if n > 0 && (!larger.fits(limit) || mixes || hasErasure) {
			return n, size
		}
		size = larger
	}
	return len(queue), size
}

// store packs and appends a commit. It returns when the next one may be appended.
func (w *writer) store(c *commit) error {
	// Catching up can take long, and another outage may fall into that time.
	for w.log.remote != nil && w.log.remote.Interrupted() {
		if _, err := w.settle(""); err != nil {
			return err
		}
	}
	w.failErased(c)
	if len(c.waiters) == 0 {
		return ErrErased
	}
	state := w.State()
	if w.log.remote != nil {
		state.MaxPartBytes = w.log.remote.PartBytes()
	}
	lists := c.arrange(w.log.fleets != nil, state)
	batches, packed := make([]*batch, 0, len(lists)), make([]NewBatch, 0, len(lists))
	for _, records := range lists {
		id := batchID{w.writer, w.serial + 1}
		parts := w.packer.packBatch(header{id, c.began}, records, state)
		if len(parts) == 0 {
			c.unstored = append(c.unstored, records)
			continue
		}
		w.serial++
		batches = append(batches, &batch{id: id, records: records})
		packed = append(packed, NewBatch{id.String(), records[0].Fleet, parts})
	}
	if w.log.isLocal() { // a cluster's answer may come long after its batches
		markLastBatches(batches, packed)
	}
	w.mu.Lock()
	c.batches = batches
	c.stored = len(batches) == 0
	w.mu.Unlock()
	if len(batches) == 0 {
		return nil
	}
	return w.appendUntilKnown(c, packed, state.MaxPartBytes)
}

// markLastBatches marks the last batches of a commit, about half a batch's bytes, so that
// applying them does not wake the event loops; the end of the commit does. One wake-up then
// serves all fleets of a small commit, and a question is delayed by only a few events.
func markLastBatches(batches []*batch, packed []NewBatch) {
	following := 0
	for i := len(batches) - 1; i >= 0 && following < maxBatchBytes/2; i-- {
		batches[i].holdsBack = true
		for _, part := range packed[i].Parts {
			following += part.UnpackedBytes
		}
	}
}

func (w *writer) append(batches []NewBatch) (last uint64, err error) {
	if w.log.multi != nil {
		return w.log.multi.AppendEach(w.ctx, batches)
	}
	return w.cfg.Log.Append(w.ctx, batches[0].ID, batches[0].Parts)
}

// appendUntilKnown returns when the follower has the batches, or the log has rejected them,
// or the journal stops. It appends to a RemoteLog only once, and then settles the commit.
// partBytes is the limit for which the batches were packed.
func (w *writer) appendUntilKnown(c *commit, batches []NewBatch, partBytes int) error {
	began := time.Now()
	for failures := 0; ; {
		resets := w.Stats().Resets
		last, err := w.append(batches)
		exceedsRemote := w.log.remote != nil && (errors.Is(err, ErrLongPart) || errors.Is(err, ErrTooLarge))
		switch {
		case w.ctx.Err() != nil:
			return ErrClosed
		case err == nil:
			w.noteStored(c, began, last, resets)
			if w.awaitFollower(c) {
				w.noteRecovery()
				return nil
			}
		case errors.Is(err, ErrUnsaved):
			w.awaitSave()
			continue
		case exceedsRemote && w.log.remote.PartBytes() != partBytes:
			return errUnstored // it is packed anew
		case exceedsRemote && len(c.waiters) > 1:
			return errHalve
		case errors.Is(err, ErrTooLarge) && len(c.waiters) == 1:
			w.noteFailure(c)
			return tooLargeAloneError{err}
		case errors.Is(err, ErrRejected) && failures == 0 && len(c.waiters) > 1 && c.size.bytes > maxBatchBytes:
			return errSplit // not after an unknown outcome, or new batches could store the events twice
		case errors.Is(err, ErrRejected):
			w.noteFailure(c)
			return err
		case w.noteFailure(c):
			w.noteStored(c, began, 0, resets)
			w.noteRecovery()
			return nil
		default:
			failures++
			w.noteOutage(err)
			w.pause()
		}
		if w.log.remote == nil {
			continue
		}
		if err := w.settleCommit(c); err != nil {
			return err
		}
		w.noteStored(c, began, 0, resets)
		w.noteRecovery()
		return nil
	}
}

// noteOutage logs the first of a run of failures.
func (w *writer) noteOutage(err error) {
	if w.failingSince.IsZero() {
		w.failingSince = time.Now()
		w.cfg.Logger.Warn("cannot append to the history; publishers wait", "error", err)
	}
}

// noteRecovery logs the end of a run of failures.
func (w *writer) noteRecovery() {
	if !w.failingSince.IsZero() {
		w.cfg.Logger.Info("appending to the history again", "after", time.Since(w.failingSince).Round(time.Millisecond))
		w.failingSince = time.Time{}
	}
}

// tooLargeAloneError is the ErrTooLarge of a submission that had a commit to itself.
type tooLargeAloneError struct{ error }

func (e tooLargeAloneError) Unwrap() error { return e.error }

// IsTooLargeAlone reports whether a submission has failed because of its own size, and not
// that of others in its commit.
func IsTooLargeAlone(err error) bool {
	_, ok := errors.AsType[tooLargeAloneError](err)
	return ok
}

// noteFailure counts a failed append and reports whether it was stored anyway.
func (j *Journal) noteFailure(c *commit) (stored bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.stats.AppendErrors++
	return c.batches[len(c.batches)-1].applied
}

// noteStored records that the log has a commit, whose first append began at that time.
func (w *writer) noteStored(c *commit, began time.Time, last uint64, resets int64) {
	took := time.Since(began)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.log.fleets != nil {
		c.report.Wait = took - w.log.fleets.AppendWork()
	} else {
		c.report.Wait = w.probe.waitOf(took, c.size)
		c.report.LogWork = took - c.report.Wait
	}
	c.stored = true
	c.last, c.resets = last, resets
}

// awaitFollower waits until the follower has the commit, so that the next one cannot come
// before it. It returns false if a recovery came between and did not contain the commit:
// the log that took it may be gone.
func (j *Journal) awaitFollower(c *commit) (has bool) {
	j.await(j.ctx, j.wakeWriter, func() bool {
		wasReset := j.stats.Resets != c.resets
		has = c.isAppliedLocked(&j.stats) || (c.batches[0].received && !wasReset)
		mustRepeat := wasReset && !has && !j.stats.Restoring
		if mustRepeat {
			c.stored = false
			c.batches[0].received = false
		}
		return has || mustRepeat
	})
	return has
}

// LimitCommits keeps later commits to about so many bytes, but to no less than a batch. A
// question waits for the commit in progress, so the sink can bound that wait.
func (j *Journal) LimitCommits(bytes int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	// A last batch that is nearly empty can cost NATS a sync like a full one.
	j.wantedBytes = bytes / maxBatchBytes * (maxBatchBytes - batchSlackBytes)
}

// batchSlackBytes is about what a full batch leaves unused, because its next event does not fit.
const batchSlackBytes = 1 << 10
