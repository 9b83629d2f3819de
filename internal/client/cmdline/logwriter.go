package cmdline

import (
	"io"
	"sync"
	"time"
)

const (
	// logWait is how long a log call waits for its line to be written. It is far
	// below the second after which a blocked loop makes the relay unready.
	logWait = 50 * time.Millisecond
	// logExitWait is how long a stopped process waits for queued lines.
	logExitWait = time.Second
	// logQueueBytes bounds the lines that wait for a stalled reader.
	logQueueBytes = 1 << 20
)

// LogWriter keeps a slow or stalled log reader from blocking the goroutines that
// log. Normally Write returns when the line is out, so a crash loses
// nothing. Once callers have waited logWait in total, lines are only queued for
// the rest of the second, which also batches a busy access log. If a single wait
// takes that long, they are queued until the reader has caught up. Any goroutine.
type LogWriter struct {
	// Immutable after construction.
	out    io.Writer
	onDrop func(lines int) // called between two writes to out

	// Guarded by mu.
	mu      sync.Mutex
	queue   []byte
	dropped int
	stalled bool
	second  time.Time     // start of the current second
	waited  time.Duration // by callers in that second
	drained chan struct{} // closed when drain returns; nil while it does not run
}

// NewLogWriter returns a writer to out. It calls onDrop where lines are missing.
func NewLogWriter(out io.Writer, onDrop func(lines int)) *LogWriter {
	return &LogWriter{out: out, onDrop: onDrop}
}

// Write implements io.Writer for one whole line. It never fails.
func (w *LogWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	if len(w.queue)+len(line) > logQueueBytes {
		w.dropped++
	} else {
		w.queue = append(w.queue, line...)
	}
	if w.drained == nil {
		w.drained = make(chan struct{})
		go w.drain()
	}
	now := time.Now()
	if now.Sub(w.second) >= time.Second {
		w.second, w.waited = now, 0
	}
	// A filling queue may only mean that busy loops leave drain no processor.
	wait := !w.stalled && (w.waited < logWait || len(w.queue) > logQueueBytes/2)
	w.mu.Unlock()
	if wait {
		w.flush(logWait)
		w.mu.Lock()
		w.waited += time.Since(now)
		w.mu.Unlock()
	}
	return len(line), nil
}

// Flush gives the reader a second to take the queued lines.
func (w *LogWriter) Flush() { w.flush(logExitWait) }

// pending returns a channel that is closed when the queue is written, or nil if it is.
func (w *LogWriter) pending() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.drained
}

// flush waits until the queue is written or the timeout is over.
func (w *LogWriter) flush(timeout time.Duration) {
	drained := w.pending()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(timeout):
		w.mu.Lock()
		w.stalled = w.drained != nil
		w.mu.Unlock()
	}
}

// drain writes until the queue is empty.
func (w *LogWriter) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queue) > 0 || w.dropped > 0 {
		lines, dropped := w.queue, w.dropped
		w.queue, w.dropped = nil, 0
		w.mu.Unlock()
		_, _ = w.out.Write(lines) // there is nowhere to report a failure
		if dropped > 0 {
			w.onDrop(dropped)
		}
		w.mu.Lock()
	}
	close(w.drained)
	w.drained, w.stalled = nil, false
}
