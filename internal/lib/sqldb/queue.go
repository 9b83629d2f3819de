package sqldb

import "sync"

// Queue holds requests for a Writer. A request counts against the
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
	waiting []queued[R]
	count   int
	size    int64
	ended   bool
}

type queued[R any] struct {
	request R
	bytes   int64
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
	q.waiting = append(q.waiting, queued[R]{r, bytes})
	q.Wake()
	return nil
}

// Wake wakes the writer.
func (q *Queue[R]) Wake() {
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

// Ready returns the channel that wakes the writer.
func (q *Queue[R]) Ready() <-chan struct{} { return q.ready }

// take returns the oldest request and its size, if there is one.
func (q *Queue[R]) take() (r R, bytes int64, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		return r, 0, false
	}
	first := q.waiting[0]
	q.waiting[0] = queued[R]{}
	q.waiting = q.waiting[1:]
	return first.request, first.bytes, true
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
	q.Wake()
}
