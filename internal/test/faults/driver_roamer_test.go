package faults

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// Roamer is a consumer that keeps disconnecting, voluntarily or for being too
// slow, and resumes where it left off. One goroutine runs it; any may read its
// counters.
type Roamer struct {
	// Immutable once Run was called.
	Sub      Subscription // From and Filter are made from Sessions
	Sessions []string
	Rand     *Rand
	// StayEvents is the approximate number of events per connection; 0 is
	// unlimited.
	StayEvents int
	// Pace, if set, returns the delay before each item.
	Pace func() time.Duration
	// OnBoot is called when the relay's boot ID changes, so that the view can
	// forget what the relay lost. It may be nil if the relay never restarts.
	OnBoot func(v *View, boot string) error

	View View

	addr string
	boot string

	// Atomic.
	seen        atomic.Int64
	joins       atomic.Int64
	disconnects atomic.Int64
	gaps        atomic.Int64
}

// NewRoamer returns a consumer of sessions that have no event yet.
func NewRoamer(addr string, socket bool, r *Rand, sessions ...string) *Roamer {
	c := &Roamer{addr: addr, Sessions: sessions, Rand: r, Sub: Subscription{Socket: socket, Filter: FilterOf(sessions...), BufferBytes: 16 << 10}}
	c.View.Sessions = sessions
	for _, s := range sessions {
		c.View.Expect(s, 0)
	}
	return c
}

// Seen returns the number of events seen.
func (c *Roamer) Seen() int64 { return c.seen.Load() }

// Joins returns how often it connected.
func (c *Roamer) Joins() int64 { return c.joins.Load() }

// Disconnects returns how often the relay ended its connection.
func (c *Roamer) Disconnects() int64 { return c.disconnects.Load() }

// Gaps returns how often it was told that a position is exhausted.
func (c *Roamer) Gaps() int64 { return c.gaps.Load() }

// Run reads until done returns true, calling it after each item and disconnect.
// It retries failed connections for as long as absent allows.
func (c *Roamer) Run(done func(*View) bool, absent time.Duration) error {
	lost := time.Now()
	for !done(&c.View) {
		if c.joins.Load() > 0 {
			for _, name := range c.Sessions {
				c.View.Lose(name)
			}
		}
		sub := c.Sub
		sub.From = c.View.From(c.Sessions...)
		conn, err := OpenConsumer(c.addr, sub)
		if err != nil {
			if time.Since(lost) > absent {
				return fmt.Errorf("cannot come back for %v: %w", absent, err)
			}
			time.Sleep(20 * time.Millisecond) // pacing
			continue
		}
		c.joins.Add(1)
		if err := c.meet(conn.Boot); err != nil {
			conn.Reset()
			return err
		}
		err = c.stay(conn, done, absent)
		if err != nil {
			conn.Reset()
			return fmt.Errorf("connection %d, socket %v: %w", c.joins.Load(), c.Sub.Socket, err)
		}
		lost = time.Now()
	}
	return nil
}

func (c *Roamer) meet(boot string) error {
	before := c.boot
	c.boot = boot
	switch {
	case before == "" || before == boot:
		return nil
	case c.OnBoot == nil:
		return fmt.Errorf("%w: boot id changed from %s to %s", ErrView, before, boot)
	}
	return c.OnBoot(&c.View, boot)
}

// stay reads one connection until it ends, and closes it. Only wrong content is
// an error, never a disconnect.
func (c *Roamer) stay(conn *Consumer, done func(*View) bool, patience time.Duration) error {
	left := -1
	if c.StayEvents > 0 {
		left = 1 + c.Rand.IntN(2*c.StayEvents)
	}
	for left != 0 && !done(&c.View) {
		if c.Pace != nil {
			time.Sleep(c.Pace()) // pacing
		}
		it, err := conn.Next(patience)
		if isTimeout(err) {
			return fmt.Errorf("nothing for %v: %w", patience, err)
		}
		if errors.Is(err, errWire) {
			return err
		}
		if err != nil { // the relay has disconnected it, or is gone
			c.disconnects.Add(1)
			conn.Close()
			return nil
		}
		if err := c.View.Take(it); err != nil {
			return err
		}
		c.gaps.Store(int64(c.View.Resets))
		if it.Event != nil {
			c.seen.Add(1)
			left--
		}
	}
	if c.Rand.IntN(2) == 0 {
		conn.Reset()
	} else {
		conn.Close()
	}
	return nil
}
