package history

import (
	"errors"
	"time"
)

// These count unpacked bytes. A single submission may be larger.
const (
	// maxBatchBytes bounds a batch; typical events pack to about 64 KiB.
	maxBatchBytes = 160 << 10
	// maxCommitBytes bounds the batches that share a commit of a FleetLog.
	maxCommitBytes = 640 << 10
)

// flight is the submissions of one commit.
type flight struct {
	time    time.Time
	waiters []*waiter
	before  Stats // when it was formed

	// Guarded by the journal's lock.
	stored []*batch // in the order of their serials
}

// seen reports whether the follower has applied it. It needs the journal's lock.
func (f *flight) seen() bool { return len(f.stored) > 0 && f.stored[len(f.stored)-1].seen }

// batch is a part of a flight that gets a number of its own.
type batch struct {
	id      batchID
	records []Record
	seen    bool // guarded by the journal's lock: the follower has met and applied it
}

// split returns the records of all submissions: in one slice, or in one for each fleet.
func (f *flight) split(byFleet bool) [][]Record {
	if len(f.waiters) == 1 {
		return [][]Record{f.waiters[0].records}
	}
	places := map[string]int{}
	var counts []int
	total := 0
	keyOf := func(w *waiter) string {
		if byFleet {
			return w.fleet()
		}
		return ""
	}
	for _, w := range f.waiters {
		i, known := places[keyOf(w)]
		if !known {
			i = len(counts)
			places[keyOf(w)] = i
			counts = append(counts, 0)
		}
		counts[i] += len(w.records)
		total += len(w.records)
	}
	lists, room := make([][]Record, len(counts)), make([]Record, total)
	for i, n := range counts {
		lists[i], room = room[:0:n], room[n:]
	}
	for _, w := range f.waiters {
		i := places[keyOf(w)]
		lists[i] = append(lists[i], w.records...)
	}
	return lists
}

// applyOwn is apply for records that were submitted here.
func (j *Journal) applyOwn(number uint64, parts [][]byte, records []Record) {
	now := time.Since(j.made)
	local := j.log.isLocal() // a cluster's answer may come long after the batch
	for i := range records {
		records[i].Waited = now - records[i].arrived
		records[i].InCommit = local
	}
	j.apply(number, parts, records)
}

func (w *waiter) deletes() bool { return len(w.records) > 0 && w.records[0].Kind.IsMarker() }
func (w *waiter) erases() bool  { return len(w.records) > 0 && w.records[0].Kind == KindErase }

// writer is the goroutine that appends.
type writer struct {
	*Journal
	packer     packer
	serial     uint64
	fleetBytes map[string]int // scratch
}

// write appends one flight after another, and stops the journal once Close has
// been called and nothing waits.
func (j *Journal) write() {
	defer j.stop(ErrClosed)
	w := writer{Journal: j, fleetBytes: map[string]int{}}
	for {
		f := w.nextFlight()
		if f == nil {
			j.saveLast()
			j.syncLast()
			return
		}
		err := w.store(f)
		if j.ctx.Err() != nil {
			return
		}
		j.finish(f, err)
	}
}

// nextFlight waits for submissions and puts them in flight. It returns nil when
// the journal stops.
func (w *writer) nextFlight() *flight {
	for w.ctx.Err() == nil {
		f, closed := w.takeFlight()
		if f != nil || closed {
			return f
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

// takeFlight puts submissions in flight if any are due. closed says that none will be.
func (w *writer) takeFlight() (f *flight, closed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		return nil, w.closing
	}
	if w.stats.Restoring || (!w.due && !w.closing) {
		return nil, false
	}
	n := w.flightLengthLocked()
	f = &flight{time: time.Now(), waiters: w.queue[:n:n], before: w.stats}
	w.flight, w.queue = f, w.queue[n:]
	w.shared.Stop()
	return f, false
}

// flightLengthLocked returns how many of the queue's first submissions fit in one commit.
func (w *writer) flightLengthLocked() int {
	clear(w.fleetBytes)
	var total int
	for n, next := range w.queue {
		total += next.bytes
		fits := total <= maxBatchBytes
		if w.log.fleets != nil && !w.queue[0].deletes() {
			w.fleetBytes[next.fleet()] += next.bytes
			fits = total <= maxCommitBytes && w.fleetBytes[next.fleet()] <= maxBatchBytes
		}
		mixes := w.log.fleets != nil && next.deletes() != w.queue[0].deletes() // see NewBatch
		hasErasure := next.erases() || w.queue[0].erases()
		if n > 0 && (!fits || mixes || hasErasure) {
			return n
		}
	}
	return len(w.queue)
}

// store packs and commits a flight.
func (w *writer) store(f *flight) error {
	lists := f.split(w.log.fleets != nil)
	stored, packed := make([]*batch, 0, len(lists)), make([]NewBatch, 0, len(lists))
	var unstored [][]Record
	state := w.State()
	for _, records := range lists {
		id := batchID{w.writer, w.serial + 1}
		parts := w.packer.packBatch(header{id, f.time}, records, state)
		if len(parts) == 0 {
			unstored = append(unstored, records)
			continue
		}
		w.serial++
		stored = append(stored, &batch{id: id, records: records})
		packed = append(packed, NewBatch{id.String(), records[0].Fleet, parts})
	}
	if len(stored) > 0 {
		w.mu.Lock()
		f.stored = stored
		w.mu.Unlock()
		if err := w.commit(f, packed); err != nil {
			return err
		}
	}
	for _, records := range unstored {
		w.applyOwn(0, nil, records) // the fleet's earlier batches are applied, so this keeps its order
	}
	return nil
}

func (w *writer) append(batches []NewBatch) (last uint64, err error) {
	if w.log.fleets != nil {
		return w.log.fleets.AppendEach(w.ctx, batches)
	}
	return w.cfg.Log.Append(w.ctx, batches[0].ID, batches[0].Parts)
}

// commit returns when the batches are stored and applied, or rejected, or the
// journal stops.
func (w *writer) commit(f *flight, batches []NewBatch) error {
	for failures := 0; ; {
		resets := w.Stats().Resets
		last, err := w.append(batches)
		switch {
		case w.ctx.Err() != nil:
			return ErrClosed
		case err == nil:
			if !w.awaitApplied(f, last, resets) {
				continue
			}
		case errors.Is(err, ErrUnsaved):
			w.awaitSave()
			continue
		case errors.Is(err, ErrTooLarge) && len(f.waiters) == 1:
			w.noteFailure(f)
			return tooLargeAloneError{err}
		case errors.Is(err, ErrRejected):
			w.noteFailure(f)
			return err
		case !w.noteFailure(f):
			failures++
			if failures == 1 {
				w.cfg.Logger.Warn("cannot append to the history; publishers wait", "error", err)
			}
			w.pause()
			continue
		}
		if failures > 0 {
			w.cfg.Logger.Info("appending to the history again", "after", time.Since(f.time).Round(time.Millisecond))
		}
		return nil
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
func (j *Journal) noteFailure(f *flight) (stored bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.stats.AppendErrors++
	return f.seen()
}

// awaitApplied waits until the follower has met the batch or passed its number
// (it may have expired). It returns false if a read-back came between and did
// not contain the batch: the log that took it may be gone.
func (j *Journal) awaitApplied(f *flight, last uint64, resets int64) (applied bool) {
	// A number that was passed before the batch existed belongs to a new log,
	// which the follower is about to notice.
	sameLog := resets != f.before.Resets || last > f.before.Applied
	j.await(j.ctx, j.wakeWriter, func() bool {
		reset := j.stats.Resets != resets
		applied = f.seen() || (!reset && sameLog && j.stats.Applied >= last)
		return !j.stats.Restoring && (applied || reset)
	})
	return applied
}

func (j *Journal) finish(f *flight, err error) {
	j.mu.Lock()
	j.flight = nil
	if err == nil {
		took := time.Since(f.time)
		j.stats.CommitTime += took
		j.longest = max(j.longest, took)
		j.stats.Batches++
		for _, w := range f.waiters {
			j.stats.Records += int64(len(w.records))
		}
	}
	calls := takeCallbacks(f.waiters)
	for _, w := range f.waiters {
		j.release(w)
	}
	clear(f.waiters) // the queue still holds this array
	j.mu.Unlock()
	calls.run(err)
	if j.commitSink != nil {
		j.commitSink.Committed()
	}
}
