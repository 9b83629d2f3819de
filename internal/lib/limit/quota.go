package limit

import (
	"fmt"
	"net/netip"
	"strconv"
	"time"
)

// Period is the time in which a Quota refills.
type Period struct {
	name   string
	length time.Duration
}

// The periods of quotas.
var (
	PerSecond = Period{"second", time.Second}
	PerMinute = Period{"minute", time.Minute}
	PerHour   = Period{"hour", time.Hour}
)

// Quota allows each address a number of requests per period. An address may
// use them all at once, and regains them evenly. A nil Quota allows everything.
// Any goroutine.
type Quota struct {
	rate   *Rate
	reason string
}

// NewQuota returns a quota of count requests (at most MaxRate), or nil if count
// <= 0. Refusals name the requests as what, and the setting. start is as for
// [NewRate].
func NewQuota(count int, per Period, what, setting string, start time.Time) *Quota {
	r := NewRate(count, count, start)
	if r == nil {
		return nil
	}
	r.perEvent *= per.length.Seconds()
	r.refill = r.cost(r.burst)
	return &Quota{r, fmt.Sprintf("too many %s from this address: the limit is %d per %s (%s)", what, count, per.name, setting)}
}

// Take counts one request, or returns a *QuotaError.
func (q *Quota) Take(addr netip.Addr, now time.Time) error { return q.allow(addr, now, true) }

// Check returns what Take would, but counts nothing.
func (q *Quota) Check(addr netip.Addr, now time.Time) error { return q.allow(addr, now, false) }

// Charge returns what one request costs an address, for [Turns.Admit].
func (q *Quota) Charge(addr netip.Addr, now time.Time) Charge {
	if q == nil {
		return Charge{}
	}
	return q.rate.Charge(addr, 1, now)
}

// Reason returns what to tell a client that is refused.
func (q *Quota) Reason() string { return q.reason }

func (q *Quota) allow(addr netip.Addr, now time.Time, take bool) error {
	if q == nil {
		return nil
	}
	if ok, wait := q.rate.allow(addr, 1, now, take); !ok {
		return &QuotaError{q.reason, wait}
	}
	return nil
}

// QuotaError reports that an address has used up a Quota. Its text is meant for
// the client.
type QuotaError struct {
	reason string
	wait   time.Duration
}

func (e *QuotaError) Error() string { return e.reason }

// RetryAfter returns the value of the Retry-After header.
func (e *QuotaError) RetryAfter() string {
	return strconv.FormatInt(int64((e.wait+time.Second-1)/time.Second), 10)
}
