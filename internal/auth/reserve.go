package auth

import (
	"errors"
	"fmt"
	"math"
)

// The reserve is the last sixteenth of a limit on connections, up to maxReserve.
const (
	reserveDivisor = 16
	maxReserve     = 1024
)

// ErrReserved refuses a connection because the relay is nearly full (R3502). Test for it
// with errors.Is.
var ErrReserved = errors.New("too many connections: the last ones are reserved for fleets that hold fewer")

// Capacity is the state of a limit on connections that all fleets share.
type Capacity struct {
	Open    int // including the connection that asks
	Limit   int
	Setting string // that sets Limit
}

func (c Capacity) free() int    { return max(c.Limit-c.Open, 0) }
func (c Capacity) reserve() int { return min(c.Limit/reserveDivisor, maxReserve) }

// SetCapacity tells [Grant.Connect] how full the relay is. Call it before the relay serves.
func (a *Auth) SetCapacity(current func() Capacity) { a.capacity = current }

// Capacity returns how full the relay is. Without SetCapacity, it has no limit.
func (a *Auth) Capacity() Capacity {
	if a.capacity == nil {
		return Capacity{Limit: math.MaxInt}
	}
	return a.capacity()
}

// UsesReserve reports whether only the reserve is left, and another fleet than g's may need it.
func (a *Auth) UsesReserve(g *Grant) bool { return a.usesReserve(g.Fleet, a.Capacity()) }

func (a *Auth) usesReserve(fleet string, c Capacity) bool {
	return c.free() < c.reserve() && a.hasFleetBesides(fleet)
}

// CheckReserve returns [ErrReserved] if g's fleet holds too many connections to get one from
// the reserve. At first, that is more than an equal share of the limit. The bar falls as the
// reserve empties, so the last connection goes to a fleet that has none.
func (g *Grant) CheckReserve(c Capacity) error {
	if g.auth == nil || !g.auth.usesReserve(g.Fleet, c) {
		return nil
	}
	u := &g.auth.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	equalShare := c.Limit / max(len(u.byFleet), 2)
	if u.heldLocked(g.Fleet) <= equalShare*c.free()/c.reserve() {
		return nil
	}
	g.Count(Refused, 1)
	return fmt.Errorf("%w; the limit is %d (%s)", ErrReserved, c.Limit, c.Setting)
}

// RefusalStatus returns the HTTP status for an error of [Grant.Connect].
func RefusalStatus(err error) int {
	if errors.Is(err, ErrReserved) {
		return 503
	}
	return 429
}

// hasFleetBesides reports whether another fleet is expected or in use. The default fleet
// always exists, so it is in use only once it has published.
func (a *Auth) hasFleetBesides(fleet string) bool {
	set := a.valid.Load()
	if set == nil || set.oneFleet {
		return false
	}
	if set.access.matchesNamespaces {
		return true
	}
	for name := range set.expected {
		if name != fleet {
			return true
		}
	}
	for name, c := range a.fleets.all {
		if name != fleet && (name != DefaultFleet || c.events.Load() > 0) {
			return true
		}
	}
	return false
}

// expectedFleets returns the fleets that issuers and grants name. An operator's token does
// not make a second fleet, and neither does an issuer that merely could sign for one.
func (s *tokenSet) expectedFleets() map[string]bool {
	names := map[string]bool{}
	for _, name := range s.access.issuerFleets {
		if name != "" {
			names[name] = true
		}
	}
	for _, g := range s.grants {
		if g.May != Operate && !g.AllFleets {
			names[g.Fleet] = true
		}
	}
	return names
}
