package history

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

const (
	// trimPoll is how often the journal asks what retention has removed.
	trimPoll = 5 * time.Second
	// maxJobs bounds the waiting jobs of a fleet. A consumer has one at a time, so if more
	// consumers catch up at once, the later ones load the blocks again (R3160).
	maxJobs = 1 << 18
)

var errRestoring = errors.New("the history is being read back")

// turnKey is the key of a job's *share.Turn in its context.
type turnKey struct{}

// Schedule runs a job, which may read the log, in one of Config.Readers slots, which fleets
// share by time. Unless it returns ErrFull, the job runs, if need be with an ended context.
func (j *Journal) Schedule(fleet string, run func(context.Context)) error {
	return j.schedule(fleet, &job{run: run, queue: queueOther})
}

func (j *Journal) schedule(fleet string, waiting *job) error {
	if j.jobs.Waiting(fleet) >= maxJobs {
		return fmt.Errorf("%w: %d reads of this fleet (fixed limit)", ErrFull, maxJobs)
	}
	j.enqueue(fleet, waiting)
	return nil
}

// enqueue asks for a turn. Which of the fleet's jobs gets it is decided when it comes.
func (j *Journal) enqueue(fleet string, waiting *job) {
	o := j.orderOf(fleet)
	o.push(waiting)
	j.jobs.Go(fleet, func(turn *share.Turn) {
		ctx, cancel := context.WithTimeout(context.WithValue(j.ctx, turnKey{}, turn), j.cfg.Wait)
		defer cancel()
		next, queue := o.pop()
		began := time.Now()
		next.run(ctx)
		o.charge(queue, time.Since(began))
	})
}

// ForgetReaders drops what the journal keeps to order the reads of a fleet that has none.
func (j *Journal) ForgetReaders(fleet string) { j.orders.Delete(fleet) }

func (j *Journal) orderOf(fleet string) *order {
	o, ok := j.orders.Load(fleet)
	if !ok {
		o, _ = j.orders.LoadOrStore(fleet, new(order))
	}
	return o.(*order)
}

// turnOf returns the turn of a job, or nil outside one.
func turnOf(ctx context.Context) *share.Turn {
	turn, _ := ctx.Value(turnKey{}).(*share.Turn)
	return turn
}

// Head returns the place after the last stored record that the sink has.
func (j *Journal) Head() Cursor {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.head
}

// readable returns how far readers may go.
func (j *Journal) readable() (head Cursor, applied uint64, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.stats.Restoring {
		err = errRestoring
	}
	return j.head, j.stats.Applied, err
}

// First returns the number of the oldest batch, as of a few seconds ago.
func (j *Journal) First() uint64 {
	j.index.mu.RLock()
	defer j.index.mu.RUnlock()
	return j.index.first
}

// followTrims keeps the index and the cache in step with retention, and frees what is idle.
func (j *Journal) followTrims() {
	timer := time.NewTimer(trimPoll)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			timer.Reset(tick.Until(trimPoll))
		case <-j.ctx.Done():
			return
		}
		j.cache.expire()
		j.index.pagedSegments().expire(blockIdle)
		resets := j.Stats().Resets
		t, err := j.readTrims(j.ctx) // the next round tries again
		j.mu.Lock()
		var early earlyTrim
		if err == nil && j.stats.Resets == resets && !j.stats.Restoring {
			j.index.trim(t.first)
			j.index.noteDrops(t.drops)
			early = j.ledger.trim(t.first, t.drops.without(j.Erasures()))
			j.stats.DroppedEarly += early.events
		}
		j.mu.Unlock()
		if early.fleet != "" {
			j.cfg.Logger.Warn("the history drops events before SLUICE_HISTORY_AGE; raise SLUICE_HISTORY, or limit the largest writer with bytes_per_second in SLUICE_ACCESS",
				"kept_for", early.age.Round(time.Second), "largest_fleet", early.fleet, "its_percent", early.percent)
		}
	}
}
