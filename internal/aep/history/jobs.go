package history

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"
)

const (
	// trimPoll is how often the journal asks what retention has removed.
	trimPoll = 5 * time.Second
	// maxJobs bounds the waiting jobs of a fleet. A consumer has one at a time.
	maxJobs = 1 << 16
)

var errRestoring = errors.New("the history is being read back")

// jobs runs the reads of consumers, a few at a time. Fleets take turns, so that
// one fleet's many readers do not delay another's few. Any goroutine.
type jobs struct {
	mu sync.Mutex
	// Guarded by mu.
	queues  map[string][]func(context.Context) // by fleet; none is empty
	turns   []string                           // the keys of queues, the next first
	running int
}

// Schedule runs job, which may read the log, on one of Config.Readers goroutines.
// Unless it returns ErrFull, the job runs, if need be with an ended context.
func (j *Journal) Schedule(fleet string, job func(context.Context)) error {
	q := &j.jobs
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.queues[fleet]) == maxJobs {
		return fmt.Errorf("%w: %d reads of this fleet (fixed limit)", ErrFull, maxJobs)
	}
	if q.queues[fleet] == nil {
		q.turns = append(q.turns, fleet)
	}
	q.queues[fleet] = append(q.queues[fleet], job)
	if q.running < j.cfg.Readers {
		q.running++
		go j.runJobs()
	}
	return nil
}

func (j *Journal) runJobs() {
	for job := j.jobs.take(); job != nil; job = j.jobs.take() {
		ctx, cancel := context.WithTimeout(j.ctx, j.cfg.Wait)
		job(ctx)
		cancel()
		runtime.Gosched() // or live events wait for the end of a time slice
	}
}

// take returns the next job. If there is none, the calling goroutine must end.
func (q *jobs) take() func(context.Context) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.turns) == 0 {
		q.running--
		return nil
	}
	fleet := q.turns[0]
	queue := q.queues[fleet]
	job := queue[0]
	if q.turns, queue[0] = q.turns[1:], nil; len(queue) == 1 {
		delete(q.queues, fleet)
	} else {
		q.queues[fleet], q.turns = queue[1:], append(q.turns, fleet)
	}
	return job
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

// followTrims keeps the index in step with retention.
func (j *Journal) followTrims() {
	tick := time.NewTicker(trimPoll)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-j.ctx.Done():
			return
		}
		resets := j.Stats().Resets
		slice, err := j.cfg.Log.Read(j.ctx, 1, 0, 0) // the next round tries again
		j.mu.Lock()
		var early earlyTrim
		if err == nil && j.stats.Resets == resets && !j.stats.Restoring {
			j.index.trim(slice.First)
			early = j.ledger.trim(slice.First)
			j.stats.DroppedEarly += early.events
		}
		j.mu.Unlock()
		if early.fleet != "" {
			j.cfg.Logger.Warn("the history drops events before SLUICE_HISTORY_AGE; raise SLUICE_HISTORY, or limit the largest writer with bytes_per_second in SLUICE_ACCESS",
				"kept_for", early.age.Round(time.Second), "largest_fleet", early.fleet, "its_percent", early.percent)
		}
	}
}
