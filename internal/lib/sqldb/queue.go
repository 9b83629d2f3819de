package sqldb

import (
	"sync"
	"time"
)

// Queue holds requests for a writer goroutine. A request counts against the
// limits from Put until Release. Any goroutine may use it; taken requests
// belong to the writer.
type Queue[R any] struct {
	// Immutable after construction.
	maxCount int
	maxBytes int64
	stopped  error
	ready    chan struct{} // holds one token to wake the writer

	// Guarded by mu.
	mu      sync.Mutex
	waiting []R
	count   int
	size    int64
	ended   bool
}

// NewQueue returns a bounded queue. After Stop, Put returns the error stopped.
func NewQueue[R any](maxCount int, maxBytes int64, stopped error) *Queue[R] {
	return &Queue[R]{maxCount: maxCount, maxBytes: maxBytes, stopped: stopped, ready: make(chan struct{}, 1)}
}

// Put adds a request of the given size. It fails if the queue is full (ErrBusy)
// or stopped. An empty queue accepts a request of any size.
func (q *Queue[R]) Put(r R, bytes int64) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended {
		return q.stopped
	}
	if q.count > 0 && (q.count >= q.maxCount || q.size+bytes > q.maxBytes) {
		return ErrBusy
	}
	q.count++
	q.size += bytes
	q.waiting = append(q.waiting, r)
	q.Ring()
	return nil
}

// Ring wakes the writer.
func (q *Queue[R]) Ring() {
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

// Ready returns the channel that wakes the writer.
func (q *Queue[R]) Ready() <-chan struct{} { return q.ready }

// Take returns the oldest request, or the zero R.
func (q *Queue[R]) Take() R {
	q.mu.Lock()
	defer q.mu.Unlock()
	var none R
	if len(q.waiting) == 0 {
		return none
	}
	r := q.waiting[0]
	q.waiting[0] = none
	q.waiting = q.waiting[1:]
	return r
}

// Release stops counting a request of the given size.
func (q *Queue[R]) Release(bytes int64) {
	q.mu.Lock()
	q.count--
	q.size -= bytes
	q.mu.Unlock()
}

// State returns the number of requests not yet taken, and whether Stop was
// called.
func (q *Queue[R]) State() (waiting int, stopped bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting), q.ended
}

// Load returns the number and size of the requests not yet released.
func (q *Queue[R]) Load() (count int, bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count, q.size
}

// Stop refuses further requests and wakes the writer.
func (q *Queue[R]) Stop() {
	q.mu.Lock()
	q.ended = true
	q.mu.Unlock()
	q.Ring()
}

// MinGroupTime is the usual lower limit of GroupTime.
const MinGroupTime = time.Millisecond

// GroupTime returns how long a writer may keep adding requests to a transaction:
// three times its last commit, between least and 10 ms. Answers then wait little
// longer than the commit that they share. Single events gain the most from group
// commit; large batches gain nothing.
func GroupTime(lastCommit, least time.Duration) time.Duration {
	return max(min(3*lastCommit, 10*time.Millisecond), least)
}
