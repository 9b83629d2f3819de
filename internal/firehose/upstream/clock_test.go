package upstream

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// clock is a time that stands until it is moved, with waits that end when the
// test says so.
type clock struct {
	mu     sync.Mutex
	at     time.Time
	waits  map[time.Duration][]chan time.Time
	asked  []time.Duration
	pauses []pause // before reconnects, oldest first
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at
}

func (c *clock) add(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = c.at.Add(d)
}

func (c *clock) after(d time.Duration) <-chan time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	ch := make(chan time.Time, 1)
	c.waits[d] = append(c.waits[d], ch)
	c.asked = append(c.asked, d)
	return ch
}

// pause is a wait of random length.
type pause struct {
	length time.Duration
	over   chan time.Time
}

func (c *clock) pause(d time.Duration) <-chan time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := pause{d, make(chan time.Time)}
	c.pauses = append(c.pauses, p)
	return p.over
}

func (c *clock) paused() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pauses) > 0
}

// nextPause waits for the next pause and checks its length. Closing the result
// ends it.
func (c *clock) nextPause(t testing.TB, least, most time.Duration) chan time.Time {
	t.Helper()
	poll.Until(t, "a pause", c.paused)
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.pauses[0]
	c.pauses = c.pauses[1:]
	if p.length < least || p.length > most {
		t.Errorf("a pause of %v, want %v to %v", p.length, least, most)
	}
	return p.over
}

// endPause ends the pause that follows so many failures in a row (F55).
func (c *clock) endPause(t testing.TB, failures int) {
	t.Helper()
	most := min(time.Minute, time.Second<<min(failures-1, 6))
	close(c.nextPause(t, most/2, most))
}

// waiting returns how many waits of d there are, given up ones too.
func (c *clock) waiting(d time.Duration) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.waits[d])
}

// end waits until there is a wait of d, and ends all of them.
func (c *clock) end(t testing.TB, d time.Duration) {
	t.Helper()
	poll.Until(t, fmt.Sprintf("a wait of %v", d), func() bool { return c.waiting(d) > 0 })
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ch := range c.waits[d] {
		ch <- c.at
	}
	delete(c.waits, d)
}
