package simloop

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// Clock is a clock that stands still until it is moved. It implements
// loop.Clock for one goroutine.
type Clock struct {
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
	if c.drift != nil {
		c.now = c.now.Add(c.drift())
	}
	t := c.now
	c.now = c.now.Add(c.look)
	return t
}

// AfterFunc implements loop.Clock: f runs inside Advance or Fire.
func (c *Clock) AfterFunc(d time.Duration, f func()) loop.Stopper {
	t := &timer{clock: c, when: c.now.Add(d), f: f}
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
func (c *Clock) SetLook(d time.Duration) { c.look = d }

// SetDrift makes each call of Now first advance the clock by the result of
// elapsed, so that a benchmark's turns end when their real time is up. Nil stops
// that.
func (c *Clock) SetDrift(elapsed func() time.Duration) { c.drift = elapsed }

// Advance moves the clock by d and fires the timers that come due on the way,
// in order, each at its own time.
func (c *Clock) Advance(d time.Duration) {
	end := c.now.Add(d)
	for {
		t := c.first(end)
		if t == nil {
			break
		}
		c.now = maxTime(c.now, t.when)
		t.Stop()
		t.f()
	}
	c.now = maxTime(c.now, end)
}

// Fire fires the timers that are due now.
func (c *Clock) Fire() { c.Advance(0) }

// Jump advances the clock by d in one step, as after a suspend, and then fires
// overdue timers.
func (c *Clock) Jump(d time.Duration) {
	c.now = c.now.Add(d)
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

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
