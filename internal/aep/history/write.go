package history

import (
	"errors"
	"slices"
	"time"
)

// maxBatchBytes bounds a batch, unless it is a single larger submission. It
// counts unpacked bytes; typical events pack to about 64 KiB.
const maxBatchBytes = 160 << 10

// batch is the submissions in flight.
type batch struct {
	header
	waiters []*waiter
	before  Stats // when the batch was formed

	// Guarded by the journal's lock.
	records []Record
	seen    bool // the follower has met and applied it
}

// gather returns the records of all submissions in one slice.
func (b *batch) gather() []Record {
	records := slices.Grow(b.waiters[0].records, len(b.waiters)-1)
	for _, w := range b.waiters[1:] {
		records = append(records, w.records...)
	}
	return records
}

// write appends one batch after another, and stops the journal once Close has
// been called and nothing waits.
func (j *Journal) write() {
	defer j.stop(ErrClosed)
	var p packer
	for serial := uint64(1); ; serial++ {
		b := j.nextBatch(serial)
		if b == nil {
			_ = j.saveIfDue(true) // without it, the next start only reads more
			return
		}
		records := b.gather()
		err := j.commit(b, records, p.packBatch(b.header, records, j.State()))
		if j.ctx.Err() != nil {
			return
		}
		j.finish(b, len(records), err)
	}
}

// nextBatch waits for submissions and puts them in flight. It returns nil when
// the journal stops.
func (j *Journal) nextBatch(serial uint64) (b *batch) {
	j.await(j.ctx, j.wakeWriter, func() bool {
		if len(j.queue) == 0 || j.stats.Restoring {
			return j.closing && len(j.queue) == 0
		}
		n, bytes := 1, j.queue[0].bytes
		for ; n < len(j.queue) && bytes+j.queue[n].bytes <= maxBatchBytes; n++ {
			bytes += j.queue[n].bytes
		}
		b = &batch{header: header{batchID{j.writer, serial}, time.Now()}, waiters: j.queue[:n:n], before: j.stats}
		j.flight, j.queue = b, j.queue[n:]
		return true
	})
	return b
}

// commit returns when the batch is stored and applied, or rejected, or the
// journal stops.
func (j *Journal) commit(b *batch, records []Record, parts []Group) error {
	if len(parts) == 0 {
		j.apply(0, nil, records) // all earlier batches are applied, so this keeps the order
		return nil
	}
	j.mu.Lock()
	b.records = records
	j.mu.Unlock()
	for failures := 0; ; {
		resets := j.Stats().Resets
		last, err := j.cfg.Log.Append(j.ctx, b.id.String(), parts)
		switch {
		case j.ctx.Err() != nil:
			return ErrClosed
		case err == nil:
			if !j.awaitApplied(b, last, resets) {
				continue
			}
		case errors.Is(err, ErrRejected):
			j.noteFailure(b)
			return err
		case !j.noteFailure(b):
			if failures++; failures == 1 {
				j.cfg.Logger.Warn("cannot append to the history; publishers wait", "error", err)
			}
			j.pause()
			continue
		}
		if failures > 0 {
			j.cfg.Logger.Info("appending to the history again", "after", time.Since(b.time).Round(time.Millisecond))
		}
		return nil
	}
}

// noteFailure counts a failed append and reports whether it was stored anyway.
func (j *Journal) noteFailure(b *batch) (stored bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.stats.AppendErrors++
	return b.seen
}

// awaitApplied waits until the follower has met the batch or passed its number
// (it may have expired). It returns false if a read-back came between and did
// not contain the batch: the log that took it may be gone.
func (j *Journal) awaitApplied(b *batch, last uint64, resets int64) (applied bool) {
	// A number that was passed before the batch existed belongs to a new log,
	// which the follower is about to notice.
	sameLog := resets != b.before.Resets || last > b.before.Applied
	j.await(j.ctx, j.wakeWriter, func() bool {
		reset := j.stats.Resets != resets
		applied = b.seen || !reset && sameLog && j.stats.Applied >= last
		return !j.stats.Restoring && (applied || reset)
	})
	return applied
}

func (j *Journal) finish(b *batch, records int, err error) {
	j.mu.Lock()
	j.flight = nil
	if err == nil {
		took := time.Since(b.time)
		j.stats.CommitTime += took
		j.longest = max(j.longest, took)
		j.stats.Batches++
		j.stats.Records += int64(records)
	}
	calls := takeCallbacks(b.waiters)
	for _, w := range b.waiters {
		j.release(w)
	}
	clear(b.waiters) // the queue still holds this array
	j.mu.Unlock()
	calls.run(err)
}
