package auth

import (
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/limit"
)

const (
	// burstSpan is how many seconds' worth of events a grant may publish at once.
	burstSpan = 2 * time.Second
	// maxDebt keeps the cost of a huge batch from overflowing.
	maxDebt = 365 * 24 * time.Hour
)

// holder identifies the grants that share limits and counters, across reloads
// and renewals.
type holder struct{ fleet, name string }

func (g *Grant) holder() holder { return holder{g.ListedFleet(), g.Name} }

// tally counts by key and keeps no zeros. The zero value is empty.
type tally[K comparable] map[K]int

func (t *tally[K]) add(key K, n int) {
	if *t == nil {
		*t = tally[K]{}
	}
	(*t)[key] += n
	if (*t)[key] <= 0 {
		delete(*t, key)
	}
}

// usage tracks what the holders of limited or expiring grants are using. Other
// grants never take its locks.
type usage struct {
	buckets limit.Buckets[holder] // of events; has its own lock

	mu sync.Mutex
	// Guarded by mu.
	connections tally[holder]
	expiries    tally[int64] // connections by the Unix second of their expiry
}

// Connect registers a stream or socket, or returns the limit that refuses
// it. Each success needs one Disconnect. Only registered connections are
// ended at expiry.
func (g *Grant) Connect() error { return g.addConnections(1, 0) }

// Disconnect undoes one successful Connect.
func (g *Grant) Disconnect() { _ = g.addConnections(-1, 0) }

// Renew moves a connection from g to next. If a limit refuses that, the connection
// stays with g.
func (g *Grant) Renew(next *Grant) error {
	leaving := 0
	if g.holder() == next.holder() && g.MaxConnections > 0 {
		leaving = 1
	}
	if err := next.addConnections(1, leaving); err != nil {
		return err
	}
	g.Disconnect()
	return nil
}

// addConnections adds n connections unless that exceeds the limit, which does
// not count those that are leaving.
func (g *Grant) addConnections(n, leaving int) error {
	if u := g.usage; u != nil && (g.MaxConnections > 0 || !g.Expires.IsZero()) {
		u.mu.Lock()
		defer u.mu.Unlock()
		if g.MaxConnections > 0 {
			if n > 0 && u.connections[g.holder()]+n-leaving > g.MaxConnections {
				return fmt.Errorf("too many connections for this grant: the limit is %d (max_connections)", g.MaxConnections)
			}
			u.connections.add(g.holder(), n)
		}
		if !g.Expires.IsZero() {
			u.expiries.add(g.Expires.Unix(), n)
		}
	}
	g.Count(Connections, n)
	return nil
}

// ExpiryDue reports whether the grant of a connection expires in the second of
// now or has expired before. Loops must not call it.
func (a *Auth) ExpiryDue(now time.Time) bool {
	a.usage.mu.Lock()
	defer a.usage.mu.Unlock()
	for second := range a.usage.expiries {
		if second <= now.Unix() {
			return true
		}
	}
	return false
}

// AllowEvents takes n events from the grant's token bucket, or takes none and
// returns how long to wait. A full bucket admits a batch of any size and goes
// into debt.
func (g *Grant) AllowEvents(n int, now time.Time) (retryAfter time.Duration, ok bool) {
	u := g.usage
	if u == nil || g.EventsPerSecond == 0 || n <= 0 {
		return 0, true
	}
	cost := time.Duration(min(float64(n)*float64(time.Second)/g.EventsPerSecond, float64(maxDebt)))
	ok, retryAfter = u.buckets.Allow(g.holder(), cost, burstSpan, now)
	return retryAfter, ok
}

// RateReason returns what to tell a client that AllowEvents refused.
func (g *Grant) RateReason() string {
	return fmt.Sprintf("too many events for this grant: the limit is %.10g per second (events_per_second)", g.EventsPerSecond)
}
