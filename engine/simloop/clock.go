package simloop

import (
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// Clock is a clock that stands still until it is moved. It implements
// loop.Clock for one goroutine, but any may call Now, as loop.Loop.Now allows.
type Clock struct {
	mu     sync.Mutex // guards now, look and drift
	now    time.Time
	look   time.Duration        // added by each call of Now
	drift  func() time.Duration // see SetDrift
	timers []*timer             // in the order in which they were set
}

// timer is one AfterFunc that has not fired.
type timer struct {
	clock *Clock
	when  time.Time
	f     func()
}

// NewClock returns a clock that stands at a fixed time.
func NewClock() *Clock {
	return &Clock{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
}

// Now implements loop.Clock. In a turn with a budget, each call advances the
// clock.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.drift != nil {
		c.now = c.now.Add(c.drift())
	}
	t := c.now
	c.now = c.now.Add(c.look)
	return t
}

// AfterFunc implements loop.Clock: f runs inside Advance or Fire.
func (c *Clock) AfterFunc(d time.Duration, f func()) loop.Stopper {
	t := &timer{clock: c, when: c.after(d), f: f}
	c.timers = append(c.timers, t)
	return t
}

// Stop implements loop.Stopper.
func (t *timer) Stop() bool {
	i := slices.Index(t.clock.timers, t)
	if i < 0 {
		return false
	}
	t.clock.timers = slices.Delete(t.clock.timers, i, i+1)
	return true
}

// SetLook makes each call of Now advance the clock by d.
func (c *Clock) SetLook(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.look = d
}

// SetDrift makes each call of Now first advance the clock by the result of
// elapsed, so that a benchmark's turns end when their real time is up. Nil stops
// that.
func (c *Clock) SetDrift(elapsed func() time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drift = elapsed
}

// Advance moves the clock by d and fires the timers that come due on the way,
// in order, each at its own time.
func (c *Clock) Advance(d time.Duration) {
	end := c.after(d)
	for {
		t := c.first(end)
		if t == nil {
			break
		}
		c.reach(t.when)
		t.Stop()
		t.f()
	}
	c.reach(end)
}

// Fire fires the timers that are due now.
func (c *Clock) Fire() { c.Advance(0) }

// Jump advances the clock by d in one step, as after a suspend, and then fires
// overdue timers.
func (c *Clock) Jump(d time.Duration) {
	c.mu.Lock()
	c.now = c.now.Add(d)
	c.mu.Unlock()
	c.Fire()
}

// first returns the timer that is due first, and not after end.
func (c *Clock) first(end time.Time) *timer {
	var first *timer
	for _, t := range c.timers {
		if !t.when.After(end) && (first == nil || t.when.Before(first.when)) {
			first = t
		}
	}
	return first
}

// after returns the time in d, without moving the clock.
func (c *Clock) after(d time.Duration) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now.Add(d)
}

// reach moves the clock to t, unless it is past that.
func (c *Clock) reach(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.After(c.now) {
		c.now = t
	}
}
