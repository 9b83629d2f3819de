package device

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// If more than keptConnections were in use at once, the idle ones are closed
// spareTime later. Other clients at this address may need them.
const (
	keptConnections = 4
	spareTime       = 2 * time.Second
)

// errGaveWay ends a long poll whose connection another request needs.
var errGaveWay = errors.New("another request needs the long poll's connection")

// concurrency counts the concurrent requests to a relay, each of which has a
// connection (R4271). Any goroutine may use it.
type concurrency struct {
	mu sync.Mutex
	// Guarded by mu.
	running int
	spare   *time.Timer             // closes the idle connections; nil until it is needed
	crowded time.Time               // when a request was last refused beside another
	endPoll context.CancelCauseFunc // ends the latest long poll; nil before the first
}

// enter counts a request until leave is called.
func (c *concurrency) enter(closeIdle func()) (leave func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.running > keptConnections {
			if c.spare == nil {
				c.spare = time.AfterFunc(spareTime, closeIdle)
			}
			c.spare.Reset(spareTime)
		}
		c.running--
	}
}

// beginPoll reports whether a long poll may begin. If so, giveWay will call end.
// A long poll could hold the only connection, so there is none for a while after a
// refusal.
func (c *concurrency) beginPoll(end context.CancelCauseFunc) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endPoll = end
	return time.Since(c.crowded) > speedLifetime
}

// giveWay uses fewer connections from now on, because a request was refused one.
// It keeps the idle ones, which the next request reuses.
func (p *peer) giveWay() {
	p.uploads.narrow()
	p.downloads.narrow()
	c := &p.concurrency
	c.mu.Lock()
	defer c.mu.Unlock()
	// A gateway that has lost the relay also refuses a request that runs alone.
	if c.running > 0 {
		c.crowded = time.Now()
	}
	if c.endPoll != nil {
		c.endPoll(errGaveWay)
	}
}

// refusedConnection reports whether err may come from a limit on connections, and
// returns its Retry-After. The relay closes such a connection. A proxy may keep it
// open, but has none of the relay's codes.
func refusedConnection(err error) (wait time.Duration, ok bool) {
	f, ok := errors.AsType[*Refusal](err)
	if !ok || f.RetryAfter > client.MaxCrowdedWait {
		return 0, false
	}
	return f.RetryAfter, client.MayBeCrowded(f.Status) && (f.closed || f.Code == "")
}
