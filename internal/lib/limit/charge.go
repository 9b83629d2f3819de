package limit

import (
	"encoding/binary"
	"hash/maphash"
	"time"
)

const (
	// namedBurst is how many seconds' worth a bucket of a Named holds.
	namedBurst = 2 * time.Second
	// maxCost keeps the cost of a huge batch from overflowing.
	maxCost = 365 * 24 * time.Hour

	// Urgent messages may pass an empty bucket with this much.
	urgentEvents = 16
	urgentBytes  = 64 << 10
	// urgentShare is the fraction of a rate at which that allowance refills. It is far
	// below 1, so that urgent messages alone cannot keep a debt from being paid.
	urgentShare = 0.1
)

// hashSeed keeps clients from choosing names that collide.
var hashSeed = maphash.MakeSeed()

// Charge is what one message costs in one bucket. The zero value stands for no limit.
type Charge struct {
	buckets   *Buckets[key]
	key       key
	at        time.Duration // now, on the clock of buckets
	units     float64       // events or bytes
	rate      float64       // units per second
	allowance float64       // units, for urgent messages
	cost      time.Duration // units / rate
	burst     time.Duration
}

// Named is a token bucket for each name within a group, such as a fleet's grants. Each call
// brings its own rate. A bucket holds two seconds' worth. The zero value is ready to use.
// Any goroutine.
type Named struct{ buckets Buckets[key] }

// Events returns the charge for n events. A rate of 0 is no limit.
func (t *Named) Events(group, name string, n int, perSecond float64, now time.Time) Charge {
	return t.charge(group, name, n, perSecond, urgentEvents, now)
}

// Bytes returns the charge for n bytes. A rate of 0 is no limit.
func (t *Named) Bytes(group, name string, n int, perSecond float64, now time.Time) Charge {
	return t.charge(group, name, n, perSecond, urgentBytes, now)
}

func (t *Named) charge(group, name string, n int, rate, allowance float64, now time.Time) Charge {
	if n == 0 || rate == 0 {
		return Charge{}
	}
	return Charge{
		buckets: &t.buckets, key: keyOfName(group, name), at: sinceOrigin(now),
		units: float64(n), rate: rate, allowance: allowance,
		cost:  time.Duration(min(float64(n)*float64(time.Second)/rate, float64(maxCost))),
		burst: namedBurst,
	}
}

// Forget refills one bucket.
func (t *Named) Forget(group, name string) { t.buckets.delete(keyOfName(group, name)) }

// ForgetGroup refills the buckets of a group. It visits all buckets.
func (t *Named) ForgetGroup(group string) {
	hash := maphash.String(hashSeed, group)
	t.buckets.DeleteFunc(func(k key) bool { return binary.LittleEndian.Uint64(k[:8]) == hash })
}

// Len returns the number of buckets that are remembered.
func (t *Named) Len() int { return t.buckets.Len() }

func keyOfName(group, name string) (k key) {
	binary.LittleEndian.PutUint64(k[:8], maphash.String(hashSeed, group))
	binary.LittleEndian.PutUint64(k[8:], maphash.String(hashSeed, name))
	return k
}

// sharing is the part of a bucket that only charges use. Times are on the bucket's clock.
type sharing struct {
	seen       time.Duration // of the latest charge, granted or not
	rate       float64       // units per second at which the debt is paid; 0 before the first charge
	urgentUsed float64       // units of the allowance, as of seen

	nextTurn     [kinds]time.Duration // the earliest turn that is not reserved
	socketsUntil time.Duration        // until when a socket is known to wait
}

// lock returns the charge's bucket, brought up to date. The caller must call unlock.
func (c *Charge) lock() *bucket[key] {
	c.buckets.mu.Lock()
	b := c.buckets.touchLocked(c.key, c.at)
	if c.rate > b.rate {
		c.speedUp(b)
	}
	if c.at > b.seen {
		b.urgentUsed = max(b.urgentUsed-(c.at-b.seen).Seconds()*c.rate*urgentShare, 0)
		b.seen = c.at
	}
	return b
}

func (c *Charge) unlock() { c.buckets.mu.Unlock() }

// speedUp shortens a bucket's debt and queues for a rate that was raised. The time of the
// change is not known, so the new rate counts from the latest charge. A lower rate needs no
// such step: the debt is a time, and stays as it is.
func (c *Charge) speedUp(b *bucket[key]) {
	if b.rate > 0 {
		for _, t := range [...]*time.Duration{&b.full, &b.nextTurn[request], &b.nextTurn[socket], &b.socketsUntil} {
			if *t > b.seen {
				*t = b.seen + time.Duration(float64(*t-b.seen)*b.rate/c.rate)
			}
		}
	}
	b.rate = c.rate
}

// wait returns how long until the bucket grants the charge, if nobody else takes from it.
func (c *Charge) wait(b *bucket[key]) time.Duration { return b.wait(c.cost, c.burst, c.at) }

// check returns 0 if the bucket or, for an urgent message, its allowance covers the
// charge. Otherwise it returns the wait.
func (c *Charge) check(k kind, urgent bool) time.Duration {
	b := c.lock()
	defer c.unlock()
	wait := c.wait(b)
	if wait == 0 || (urgent && b.urgentUsed+c.units <= c.allowance) {
		return 0
	}
	if k == socket {
		b.socketsUntil = c.at + wait + socketPause
	}
	return wait
}

// take adds the charge to the bucket's debt, however large that is.
func (c *Charge) take(urgent bool) {
	b := c.lock()
	defer c.unlock()
	if urgent && c.wait(b) > 0 {
		b.urgentUsed += c.units
	}
	debt := max(b.full-c.at, 0)
	total := min(debt+c.cost, spanBound)
	if c.rate < b.rate && total > 0 {
		// Keep rate * debt equal to the units borrowed. Otherwise two tokens with one name and
		// different rates could shrink their debt again and again by taking turns.
		b.rate = max((debt.Seconds()*b.rate+c.units)/total.Seconds(), c.rate)
	}
	b.full = c.at + total
}

// earliestTurn returns how long until the bucket's present debt allows a turn, and how
// much longer the turns that are already reserved take.
func (c *Charge) earliestTurn(b *bucket[key], k kind) (debt, queue time.Duration) {
	if k == socket {
		debt = c.wait(b)
	} else {
		// A request does not wait for the bucket to refill, which others can prevent. So its
		// first retry usually passes.
		debt = max(b.full-c.at-c.burst, 0)
	}
	return debt, max(b.nextTurn[k]-c.at-debt, 0)
}

// queue returns how long a new turn would wait for those that are reserved.
func (c *Charge) queue(k kind) time.Duration {
	b := c.lock()
	defer c.unlock()
	_, queue := c.earliestTurn(b, k)
	return queue
}

// reserve takes the next turn, for so many times the charge, and returns how long until then.
func (c *Charge) reserve(k kind, times float64) time.Duration {
	b := c.lock()
	defer c.unlock()
	debt, queue := c.earliestTurn(b, k)
	// Turns of one kind get half the rate. The exception is requests while no socket
	// waits: unlike sockets they do not poll, so the other half would go unused.
	if k == socket || b.socketsUntil > c.at {
		times *= 2
	}
	length := time.Duration(min(float64(c.cost)*times, float64(maxCost)))
	b.nextTurn[k] = c.at + min(debt+queue+length, spanBound)
	return debt + queue
}
