package limit

import (
	"fmt"
	"hash/maphash"
	"net/netip"
	"time"
)

const (
	// MaxRate bounds events per second. Above it, rounding an event's cost to
	// nanoseconds would be off by more than 1 %.
	MaxRate = 10_000_000
	// MaxBurst bounds a bucket: the default of twice the largest rate.
	MaxBurst = 2 * MaxRate

	// shardCount reduces lock contention between loops. Together the shards hold
	// at most MaxBuckets, about 9 MiB (LIMIT-3).
	shardCount   = 16
	shardBuckets = MaxBuckets / shardCount
)

// Rate is a token bucket for each address: burst events at once, and rate
// events per second from then on. A nil Rate allows everything. Any
// goroutine.
type Rate struct {
	// immutable after construction
	rate, burst int
	start       time.Time
	perEvent    float64       // nanoseconds in which a bucket gains one event
	refill      time.Duration // time to fill an empty bucket
	seed        maphash.Seed

	shards [shardCount]Buckets[key]
}

// NewRate returns buckets that hold burst events (1 to MaxBurst) and refill at
// rate per second (at most MaxRate), or nil if rate <= 0. start is the current
// time on the clock passed to [Rate.Allow].
func NewRate(rate, burst int, start time.Time) *Rate {
	return newRate(rate, burst, start, shardBuckets)
}

// newRate is NewRate with a bound on the buckets of a shard.
func newRate(rate, burst int, start time.Time, buckets int) *Rate {
	if rate <= 0 {
		return nil
	}
	r := &Rate{
		rate:     min(rate, MaxRate),
		burst:    min(max(burst, 1), MaxBurst),
		start:    start,
		perEvent: float64(time.Second) / float64(min(rate, MaxRate)),
		seed:     maphash.MakeSeed(),
	}
	r.refill = r.cost(r.burst)
	for i := range r.shards {
		r.shards[i].most = buckets
	}
	return r
}

// cost returns the time in which a bucket gains n events, n >= 1. It is
// rounded down, so that burst events one by one fit into a bucket.
func (r *Rate) cost(n int) time.Duration {
	ns := float64(n) * r.perEvent
	if ns >= float64(spanBound) {
		return spanBound
	}
	return time.Duration(ns)
}

// Allow takes n events from an address's bucket, or takes none and returns how
// long until the same call would succeed, absent other calls. A full bucket
// grants any n and goes into debt, so that every batch can pass (LIMIT-4). An
// invalid address or n <= 0 is always allowed. A stale now, as from another
// loop, only makes the bucket look emptier. It allocates only when the table
// grows.
func (r *Rate) Allow(addr netip.Addr, n int, now time.Time) (ok bool, retryAfter time.Duration) {
	return r.allow(addr, n, now, true)
}

// allow is Allow, but leaves the events in the bucket unless take is set.
func (r *Rate) allow(addr netip.Addr, n int, now time.Time, take bool) (ok bool, retryAfter time.Duration) {
	if r == nil || n <= 0 || !addr.IsValid() {
		return true, 0
	}
	c := r.Charge(addr, n, now)
	return c.buckets.allow(c.key, c.cost, c.burst, c.at, take)
}

// Charge returns what n events cost an address, for [Turns.Admit].
func (r *Rate) Charge(addr netip.Addr, n int, now time.Time) Charge {
	if r == nil || n <= 0 || !addr.IsValid() {
		return Charge{}
	}
	k := keyOf(addr)
	return Charge{
		buckets: &r.shards[maphash.Bytes(r.seed, k[:])%shardCount], key: k, at: min(max(now.Sub(r.start), 0), spanBound),
		units: float64(n), rate: float64(time.Second) / r.perEvent, allowance: urgentEvents,
		cost: r.cost(n), burst: r.refill,
	}
}

// Reason returns what to tell a client that Allow has refused.
func (r *Rate) Reason() string {
	return fmt.Sprintf("too many events from this address: the limit is %d per second (SLUICE_INGEST_RATE) "+
		"after a burst of %d (SLUICE_INGEST_BURST)", r.rate, r.burst)
}

// Len returns the number of addresses that are remembered.
func (r *Rate) Len() int {
	if r == nil {
		return 0
	}
	n := 0
	for i := range r.shards {
		n += r.shards[i].Len()
	}
	return n
}
