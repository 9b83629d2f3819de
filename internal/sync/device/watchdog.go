package device

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Timeouts of a request (D42).
const (
	// A response body must deliver progressBytes in every progressTime.
	progressBytes = 4 << 10
	progressTime  = time.Minute
	// maxRequestTime ends a request that makes just enough progress for ever.
	maxRequestTime = time.Hour
	// minUploadRate is the assumed speed, in bytes a second, of an upload that
	// sits in the buffers of a proxy, or of the kernel on Windows, where its progress is hidden.
	minUploadRate = 512
)

var (
	errSilent  = errors.New("timeout: no response")
	errStalled = fmt.Errorf("timeout: the response is slower than %d bytes in %v (fixed limit)", progressBytes, progressTime)
	errEndless = fmt.Errorf("timeout: the request took longer than %v (fixed limit)", maxRequestTime)
)

// uploadTime returns how long n buffered bytes may take to reach the relay.
func uploadTime(n int) time.Duration { return time.Duration(n/minUploadRate) * time.Second }

// watchdog cancels a request that makes no progress. Any goroutine may use it.
type watchdog struct {
	timer *time.Timer // immutable after construction

	mu sync.Mutex
	// Guarded by mu.
	timeout time.Duration
	cause   error
	bytes   int // since the timer was last reset
}

// newWatchdog returns a watchdog that waits for a response to begin. The caller
// stops its timer.
func newWatchdog(timeout time.Duration, cancel context.CancelCauseFunc) *watchdog {
	w := &watchdog{timeout: timeout, cause: fmt.Errorf("%w within %v (fixed limit)", errSilent, timeout)}
	w.timer = time.AfterFunc(timeout, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		cancel(w.cause)
	})
	return w
}

// responded switches to the timeout for a response body.
func (w *watchdog) responded() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timeout = progressTime
	w.cause = errStalled
	w.bytes = 0
	w.timer.Reset(w.timeout)
}

// count takes the progress of a request.
func (w *watchdog) count(bytes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bytes += bytes
	if w.bytes >= progressBytes {
		w.bytes = 0
		w.timer.Reset(w.timeout)
	}
}
