package sqldb

import (
	"sync/atomic"
	"time"
)

// Load is what a store can report without touching its disk, which may hang.
type Load struct {
	Commits, Events         uint64        // since the start
	LongestCommit           time.Duration // since the last reading
	QueuedBytes, QueueLimit int64
}

// Peak is the longest duration since it was last taken. Any goroutine.
type Peak struct{ longest atomic.Int64 }

// Observe raises the peak to d.
func (p *Peak) Observe(d time.Duration) {
	for {
		if old := p.longest.Load(); old >= int64(d) || p.longest.CompareAndSwap(old, int64(d)) {
			return
		}
	}
}

// Take returns the peak and resets it.
func (p *Peak) Take() time.Duration { return time.Duration(p.longest.Swap(0)) }
