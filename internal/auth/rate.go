package auth

import (
	"fmt"
	"time"
)

const (
	// burstSpan is how many seconds' worth of events a grant or a fleet may publish at once.
	burstSpan = 2 * time.Second
	// maxDebt keeps the cost of a huge batch from overflowing.
	maxDebt = 365 * 24 * time.Hour
	// minFleetWait keeps all of a fleet's waiting sockets from waking for each event that
	// it may send. It is far below burstSpan, so the fleet loses none of its rate.
	minFleetWait = 100 * time.Millisecond
)

// AllowEvents takes n events from the grant's token bucket, and the ordinary ones among
// them from its fleet's, so that commands pass while a fleet floods (R3501). Or it takes
// none, and returns how long to wait and which limit refuses them. A full bucket admits a
// batch of any size and goes into debt.
func (g *Grant) AllowEvents(n, ordinary int, now time.Time) (retryAfter time.Duration, err error) {
	if g.auth == nil {
		return 0, nil
	}
	u := &g.auth.usage
	if cost := costOf(n, g.EventsPerSecond); cost > 0 {
		if ok, wait := u.buckets.Allow(g.holder(), cost, burstSpan, now); !ok {
			return wait, rateError("grant", g.EventsPerSecond)
		}
	}
	rate := g.auth.FleetLimits(g.Fleet).EventsPerSecond
	if cost := costOf(ordinary, rate); cost > 0 {
		if ok, wait := u.fleetBuckets.Allow(g.Fleet, cost, burstSpan, now); !ok {
			g.RefundEvents(n, 0)
			return max(wait, minFleetWait), rateError("fleet", rate)
		}
	}
	return 0, nil
}

// RefundEvents undoes AllowEvents for events that a later limit refuses. Otherwise their
// retries would use up the rate.
func (g *Grant) RefundEvents(n, ordinary int) {
	if g.auth == nil {
		return
	}
	if cost := costOf(n, g.EventsPerSecond); cost > 0 {
		g.auth.usage.buckets.Refund(g.holder(), cost)
	}
	if cost := costOf(ordinary, g.auth.FleetLimits(g.Fleet).EventsPerSecond); cost > 0 {
		g.auth.usage.fleetBuckets.Refund(g.Fleet, cost)
	}
}

// costOf returns how long n events take at a rate, or 0 without a limit.
func costOf(n int, perSecond float64) time.Duration {
	if perSecond == 0 {
		return 0
	}
	return time.Duration(min(float64(n)*float64(time.Second)/perSecond, float64(maxDebt)))
}

func rateError(whose string, perSecond float64) error {
	return fmt.Errorf("too many events for this %s: the limit is %.10g per second (events_per_second)", whose, perSecond)
}
