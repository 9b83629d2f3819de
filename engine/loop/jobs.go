package loop

import (
	"errors"
	"sync"
)

// ErrJobsFull means that the job pool cannot take more work now.
var ErrJobsFull = errors.New("loop: job pool is full")

// ErrJobsClosed means that the job pool was closed.
var ErrJobsClosed = errors.New("loop: job pool is closed")

// Jobs is a bounded pool of goroutines for work that may block and that no loop
// may do itself. Any goroutine.
type Jobs struct {
	queue chan job
	done  sync.WaitGroup

	// Guarded by mu.
	mu     sync.RWMutex
	closed bool
}

type job struct {
	loop *Loop
	work func() (completion func())
}

// NewJobs returns a pool with the given number of goroutines and queue length.
func NewJobs(workers, waiting int) *Jobs {
	j := &Jobs{queue: make(chan job, waiting)}
	for range workers {
		j.done.Add(1)
		go j.run()
	}
	return j
}

// Submit runs work on one of the pool's goroutines, and then runs the completion that
// work returns, unless it is nil, on the event loop l. The completion must check that
// what it acts on, such as a connection, still exists. Submit never blocks: it returns
// ErrJobsFull if the queue is full, and ErrJobsClosed after Close.
func (j *Jobs) Submit(l *Loop, work func() (completion func())) error {
	j.mu.RLock()
	defer j.mu.RUnlock()
	if j.closed {
		return ErrJobsClosed
	}
	select {
	case j.queue <- job{l, work}:
		return nil
	default:
		return ErrJobsFull
	}
}

// MaxWaiting returns how many jobs may wait.
func (j *Jobs) MaxWaiting() int { return cap(j.queue) }

// Close rejects new work and waits for accepted work.
func (j *Jobs) Close() {
	j.mu.Lock()
	if !j.closed {
		j.closed = true
		close(j.queue)
	}
	j.mu.Unlock()
	j.done.Wait()
}

func (j *Jobs) run() {
	defer j.done.Done()
	for job := range j.queue {
		j.one(job)
	}
}

func (j *Jobs) one(job job) {
	defer job.loop.Recover()
	if done := job.work(); done != nil {
		// A full mailbox means that the loop is far behind. This goroutine waits for
		// room, because dropping the completion would leave a request unanswered.
		for job.loop.Post(done) != nil && !job.loop.stopping.Load() {
			job.loop.awaitMail()
		}
	}
}
