package auth

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// minFleetWait keeps all of a fleet's waiting sockets from waking for each event that
// it may send. It is far below a burst, so the fleet loses none of its rate.
const minFleetWait = 100 * time.Millisecond

// rates has the token buckets of grants and fleets. Each field has its own locks, which
// only those with a limit take.
type rates struct {
	grantEvents, fleetEvents, fleetBytes limit.Named
	turns                                limit.Turns
}

// Publication is a request, or one message of a socket, as the rates see it.
type Publication struct {
	limit.Message
	Address limit.Charge // what it costs its client's address
	Events  int
	// Ordinary events, and their Bytes, also count for the fleet. Commands do not, so that
	// they pass even while their fleet is noisy (R3501).
	Ordinary, Bytes int
}

// The rates, in the order in which a refusal names them.
const (
	addressRate = iota
	grantRate
	fleetRate
	fleetByteRate
)

// OverRate is why a publication must wait. The zero value admits it.
type OverRate struct {
	RetryAfter time.Duration
	ByAddress  bool   // the caller knows that limit, so Reason is empty
	Reason     string // for the client
}

// HasRate reports whether a rate limits the grant or its fleet.
func (a *Auth) HasRate(g *Grant) bool {
	fleet := a.FleetLimits(g.Fleet)
	return g.EventsPerSecond > 0 || fleet.EventsPerSecond > 0 || fleet.BytesPerSecond > 0
}

// Admit charges p to its address, its grant and its fleet, or to none of them. The retry of
// a refused publication gets a turn (R3950).
func (a *Auth) Admit(g *Grant, p *Publication, now time.Time) OverRate {
	r, fleet := &a.usage.rates, a.FleetLimits(g.Fleet)
	charges := [...]limit.Charge{
		addressRate:   p.Address,
		grantRate:     r.grantEvents.Events(g.ListedFleet(), g.Name, p.Events, g.EventsPerSecond, now),
		fleetRate:     r.fleetEvents.Events(g.Fleet, "", p.Ordinary, fleet.EventsPerSecond, now),
		fleetByteRate: r.fleetBytes.Bytes(g.Fleet, "", p.Bytes, float64(fleet.BytesPerSecond), now),
	}
	group := g.Fleet
	if g.EventsPerSecond == 0 && fleet.EventsPerSecond == 0 && fleet.BytesPerSecond == 0 {
		group = "" // so that different addresses do not wait for one lock
	}
	refused, wait := r.turns.Admit(group, p.Message, charges[:], now)
	switch {
	case wait == 0:
		return OverRate{}
	case refused == addressRate:
		return OverRate{RetryAfter: wait, ByAddress: true}
	case refused == grantRate:
		return OverRate{RetryAfter: wait, Reason: tooManyEvents("grant", g.EventsPerSecond)}
	case refused == fleetRate:
		return OverRate{RetryAfter: max(wait, minFleetWait), Reason: tooManyEvents("fleet", fleet.EventsPerSecond)}
	}
	reason := fmt.Sprintf("too many bytes for this fleet: the limit is %s per second (bytes_per_second)", units.FormatSize(fleet.BytesPerSecond))
	return OverRate{RetryAfter: wait, Reason: reason}
}

func tooManyEvents(whose string, perSecond float64) string {
	return fmt.Sprintf("too many events for this %s: the limit is %.10g per second (events_per_second)", whose, perSecond)
}

// forgetFleet refills the buckets of a fleet and of its grants.
func (r *rates) forgetFleet(fleet string) {
	r.grantEvents.ForgetGroup(fleet)
	r.fleetEvents.Forget(fleet, "")
	r.fleetBytes.Forget(fleet, "")
}

// forgetLiftedRates cancels the debts under limits that set does not have. No publication
// visits those buckets, so a debt would return if its limit did (R3954).
func (a *Auth) forgetLiftedRates(set *tokenSet) {
	r := &a.usage.rates
	for fleet := range a.fleets.all {
		limits := set.access.limits(fleet)
		if limits.EventsPerSecond == 0 {
			r.fleetEvents.Forget(fleet, "")
		}
		if limits.BytesPerSecond == 0 {
			r.fleetBytes.Forget(fleet, "")
		}
	}
	limited := map[holder]bool{}
	for _, g := range set.grants {
		limited[g.holder()] = limited[g.holder()] || g.EventsPerSecond > 0
	}
	for h, is := range limited {
		if !is {
			r.grantEvents.Forget(h.fleet, h.name)
		}
	}
}
