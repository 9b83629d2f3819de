package history

import (
	"sync"
	"time"
)

// A convoy leaves when no reader has arrived for convoyQuiet, or after convoyWait.
const (
	convoyQuiet = 250 * time.Millisecond
	convoyWait  = 5 * time.Second
)

// convoy makes the first of many returning readers wait for those who are still connecting, so
// that all read the backlog together (R3115). The order of jobs cannot do that, because it knows
// only the readers that have arrived. Without the wait, if the backlog is larger than the cache,
// each handful of readers would load all of it again.
//
// The zero value is empty. Any goroutine.
type convoy struct {
	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	arrivedAt time.Time // of the latest reader
	place     uint64    // where that one began
	waiting   []func()
}

// arrive notes a reader that begins far from the head.
func (c *convoy) arrive(place uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arrivedAt, c.place = time.Now(), place
}

// join reports whether readers are arriving behind a place. If so, leave is called later.
func (c *convoy) join(place uint64, leave func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if place <= c.place || time.Since(c.arrivedAt) >= convoyQuiet || len(c.waiting) >= maxJobs {
		return false
	}
	if len(c.waiting) == 0 {
		c.checkLater(time.Now().Add(convoyWait))
	}
	c.waiting = append(c.waiting, leave)
	return true
}

func (c *convoy) checkLater(deadline time.Time) {
	time.AfterFunc(convoyQuiet, func() {
		for _, leave := range c.takeIfDue(deadline) {
			leave()
		}
	})
}

func (c *convoy) takeIfDue(deadline time.Time) (leaving []func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.arrivedAt) < convoyQuiet && time.Now().Before(deadline) {
		c.checkLater(deadline)
		return nil
	}
	leaving, c.waiting = c.waiting, nil
	return leaving
}
