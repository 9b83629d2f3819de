package limit

import (
	"cmp"
	"sync"
	"time"
)

// Log limits the rate of log lines that clients can cause. The zero value
// allows 20 lines a second. Any goroutine.
type Log struct {
	// Immutable after construction: at most Count lines in each Interval.
	Count    int
	Interval time.Duration

	mu sync.Mutex
	// Guarded by mu.
	start   time.Time // of the current interval
	written int
	skipped int64
}

// Allow reports whether a line may be written at now, and how many lines were
// skipped since the last one that was.
func (l *Log) Allow(now time.Time) (skipped int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.start) >= cmp.Or(l.Interval, time.Second) {
		l.start, l.written = now, 0
	}
	if l.written >= cmp.Or(l.Count, 20) {
		l.skipped++
		return 0, false
	}
	l.written++
	skipped, l.skipped = l.skipped, 0
	return skipped, true
}
