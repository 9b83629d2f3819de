package device

import (
	"errors"
	"net/http"
	"sync"
	"time"
)

const (
	// busyRetries bounds how often a request is repeated because the relay had
	// no connection for it, and maxBusyPause is the longest Retry-After to wait for.
	busyRetries  = 6
	maxBusyPause = 5 * time.Second
	// If more than keptConnections were in use at once, the idle ones are closed
	// spareTime later. Other clients at this address may need them.
	keptConnections = 4
	spareTime       = 2 * time.Second
)

// concurrency counts the concurrent requests to a relay, each of which has a
// connection (R4271). Any goroutine may use it.
type concurrency struct {
	mu sync.Mutex
	// Guarded by mu.
	running int
	joined  int         // requests that began while another ran
	spare   *time.Timer // closes the idle connections; nil until it is needed
}

// enter counts a request until leave is called. leave reports whether another
// request ran at the same time.
func (c *concurrency) enter(closeIdle func()) (leave func() (shared bool)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.joined
	if c.running > 0 {
		c.joined++
	}
	c.running++
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.running > keptConnections {
			if c.spare == nil {
				c.spare = time.AfterFunc(spareTime, closeIdle)
			}
			c.spare.Reset(spareTime)
		}
		c.running--
		return c.joined != before
	}
}

// refusedConnection reports whether err is a brief refusal that also ended its
// connection, as at a limit on connections, and returns how long to wait.
func refusedConnection(err error) (pause time.Duration, ok bool) {
	f, ok := errors.AsType[*Refusal](err)
	if !ok || !f.closed || f.RetryAfter > maxBusyPause {
		return 0, false
	}
	if f.Status != http.StatusTooManyRequests && f.Status != http.StatusServiceUnavailable {
		return 0, false
	}
	return max(f.RetryAfter, minTarget), true
}
