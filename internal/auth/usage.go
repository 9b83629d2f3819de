package auth

import (
	"fmt"
	"sync"
	"time"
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

// usage tracks what grants and fleets are using.
type usage struct {
	rates rates

	mu sync.Mutex
	// Guarded by mu.
	connections tally[holder] // of grants with a limit
	byFleet     tally[string] // all connections, because a reload may add a limit
	closing     tally[string] // by fleet; see Closing and Wait
	expiries    tally[int64]  // connections by the Unix second of their expiry
}

// Connect registers a stream or socket, or returns the limit that refuses
// it, which may be [ErrReserved]. Each success needs one Disconnect. Only registered
// connections are ended at expiry.
func (g *Grant) Connect() error {
	if g.auth != nil {
		if err := g.CheckReserve(g.auth.Capacity()); err != nil {
			return err
		}
	}
	return g.connect(nil)
}

// Disconnect undoes one successful Connect.
func (g *Grant) Disconnect() {
	if g.auth == nil {
		return
	}
	u := &g.auth.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	u.addLocked(g, -1)
	g.auth.NoteRequest(g.Fleet) // it was in use until now
}

// Closing keeps a connection in its fleet's limits after Disconnect, until release is called.
// Otherwise clients that ignore the relay's close could fill the relay (R3500).
func (g *Grant) Closing() (release func()) {
	g.addClosing(1)
	return func() { g.addClosing(-1) }
}

// Wait counts a request that waits for an answer among its fleet's connections, until release is
// called, or returns the limit that refuses it. waiting is how many the fleet has already. They
// get half of its limit, and count for no grant (R5016).
func (g *Grant) Wait(waiting int) (release func(), _ error) {
	if err := g.CheckReserve(g.auth.Capacity()); err != nil {
		return nil, err
	}
	u := &g.auth.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	if most := g.auth.FleetLimits(g.Fleet).MaxConnections; most > 0 && (waiting >= most/2 || u.heldLocked(g.Fleet) >= most) {
		g.Count(Refused, 1)
		return nil, fmt.Errorf("too many connections for this fleet: the limit is %d (max_connections), and half of them may wait for answers", most)
	}
	u.closing.add(g.Fleet, 1)
	return func() { g.addClosing(-1) }, nil
}

func (g *Grant) addClosing(n int) {
	if g.auth == nil {
		return
	}
	u := &g.auth.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closing.add(g.Fleet, n)
}

// Renew moves a connection from g to next. If a limit refuses that, the connection
// stays with g.
func (g *Grant) Renew(next *Grant) error {
	if err := next.connect(g); err != nil {
		return err
	}
	g.Disconnect()
	return nil
}

// connect adds a connection that is about to leave the grant old, or is new if old is nil.
func (g *Grant) connect(old *Grant) error {
	if g.auth == nil {
		return nil
	}
	u := &g.auth.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	g.auth.CountFleet(g.Fleet) // under the lock, or RetireFleet could come in between
	if err := u.checkLocked(g, old); err != nil {
		g.Count(Refused, 1)
		return err
	}
	u.addLocked(g, 1)
	return nil
}

func (u *usage) checkLocked(g, old *Grant) error {
	held := u.connections[g.holder()]
	if old != nil && old.holder() == g.holder() && old.MaxConnections > 0 {
		held--
	}
	if g.MaxConnections > 0 && held >= g.MaxConnections {
		return fmt.Errorf("too many connections for this grant: the limit is %d (max_connections)", g.MaxConnections)
	}
	if old != nil && old.Fleet == g.Fleet { // a lowered limit ends no connection (R3500)
		return nil
	}
	if most := g.auth.FleetLimits(g.Fleet).MaxConnections; most > 0 && u.heldLocked(g.Fleet) >= most {
		return fmt.Errorf("too many connections for this fleet: the limit is %d (max_connections)", most)
	}
	return nil
}

func (u *usage) heldLocked(fleet string) int { return u.byFleet[fleet] + u.closing[fleet] }

func (u *usage) addLocked(g *Grant, n int) {
	u.byFleet.add(g.Fleet, n)
	if g.MaxConnections > 0 {
		u.connections.add(g.holder(), n)
	}
	if !g.Expires.IsZero() {
		u.expiries.add(g.Expires.Unix(), n)
	}
	g.Count(Connections, n)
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
