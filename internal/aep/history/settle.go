package history

import (
	"context"
	"errors"
	"slices"
)

// This file has what the writer does after an outage of a cluster's log.
//
// An append that gets no answer may be stored, half stored (a single NATS server can lose power
// in the middle), lost, or still on its way. And the fleets in it may have been erased since. So
// the writer never repeats it as it is. It has the log end the attempt, and waits until the
// follower has read up to there. The follower has then seen each batch that is stored, and
// each erasure. The other submissions go back to the queue, and form new commits.

// RemoteLog is a Log across a network, where an append may be stored after it has failed.
type RemoteLog interface {
	// Interrupted reports whether contact with the log may have been lost since Settle was last
	// called. It does not block.
	Interrupted() bool
	// PartBytes returns the current State.MaxPartBytes, which its operator can change at any time.
	// It does not block.
	PartBytes() int
	// Settle makes sure that the append whose last batch has that id can no longer be stored, so
	// the id must not be used again. With an empty id, it only finds the end of the log. After an
	// error other than ErrRejected, call it again. Calls must not overlap.
	Settle(ctx context.Context, id string) (Settlement, error)
}

// Settlement is the result of RemoteLog.Settle.
type Settlement struct {
	// End is a number that the log has given out during the call. It is above those of the append.
	End uint64
	// Stored says that the log has all durable batches of the append. Otherwise it may have any
	// number of its first batches, and only a follower can tell.
	Stored bool
}

// errUnstored says that no batch of a commit is stored, nor can be any more.
var errUnstored = errors.New("the commit is not stored")

// settle ends the append with that id, if any, and returns when the sink has all that the log had
// by then. It fails only if the log rejects it, or the journal stops.
func (w *writer) settle(id string) (stored bool, err error) {
	for w.ctx.Err() == nil {
		before := w.Stats()
		s, err := w.log.remote.Settle(w.ctx, id)
		if errors.Is(err, ErrRejected) {
			return false, err
		}
		if err != nil {
			w.mu.Lock()
			w.stats.AppendErrors++
			w.mu.Unlock()
			w.noteOutage(err)
			w.pause()
			continue
		}
		var reached bool
		w.await(w.ctx, w.wakeWriter, func() bool {
			if w.stats.Restoring {
				return false
			}
			if w.stats.Resets != before.Resets { // the answer may be that of another log
				return true
			}
			// A number that the follower had passed before is of a log that was replaced. The
			// follower is about to notice that.
			reached = s.End > before.Applied && w.stats.Applied >= s.End
			return reached
		})
		if reached {
			return s.Stored, nil
		}
	}
	return false, ErrClosed
}

// settleCommit finds out which batches of a commit are stored, and cuts the commit down to
// those. It returns errUnstored if there are none.
func (w *writer) settleCommit(c *commit) error {
	stored, err := w.settle(c.batches[len(c.batches)-1].id.String())
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	// The log stores a commit's batches in order. One that the follower has not seen, before one
	// that it has, has expired or was trimmed.
	count := len(c.batches)
	for !stored && count > 0 && !c.batches[count-1].applied {
		count--
	}
	if count == 0 {
		return errUnstored
	}
	records := 0
	for _, b := range c.batches[:count] {
		records += len(b.records)
	}
	c.size = commitSize{}
	kept := 0
	for c.size.records < records {
		c.size.add(c.order[kept])
		kept++
	}
	w.requeueLocked(c.order[kept:])
	c.waiters = c.order[:kept]
	c.batches = c.batches[:count]
	c.batches[count-1].applied = true // a recovery may have passed over it
	return nil
}

// forgetAppliedLocked is called when the log was replaced. What the follower has seen of the
// commit that is being written says nothing about the new log.
func (j *Journal) forgetAppliedLocked() {
	for _, c := range j.commits {
		if c.final || j.log.remote == nil {
			continue
		}
		for _, b := range c.batches {
			b.applied = false
		}
	}
}

// requeueLocked puts submissions that are not stored back at the front of the queue. It leaves
// out those that have timed out. Their senders repeat them, and one that can never pass would
// otherwise hold up the node for good.
func (j *Journal) requeueLocked(waiters []*waiter) {
	front := make([]*waiter, 0, len(waiters)+len(j.queue))
	for _, w := range waiters {
		if w.hasTimedOut() {
			j.release(w)
		} else {
			front = append(front, w)
		}
	}
	j.queue = append(front, j.queue...)
	j.due = true
}

// failErased takes the submissions of erased fleets out of a commit that is not packed yet, and
// tells their submitters. Stored behind the erasure, they would belong to the name's next owner.
func (w *writer) failErased(c *commit) {
	if !slices.ContainsFunc(c.waiters, (*waiter).isErased) {
		return
	}
	var kept, failed []*waiter
	var size commitSize
	for _, s := range c.waiters {
		if s.isErased() {
			failed = append(failed, s)
		} else {
			kept = append(kept, s)
			size.add(s)
		}
	}
	w.mu.Lock()
	clear(c.waiters) // the queue still holds this array
	c.waiters, c.size = kept, size
	calls := takeCallbacks(failed)
	for _, s := range failed {
		w.release(s)
	}
	w.mu.Unlock()
	calls.run(ErrErased)
}
