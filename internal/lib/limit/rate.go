package limit

import (
	"fmt"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"
)

const (
	// MaxRate bounds events per second. Above it, rounding an event's cost to
	// nanoseconds would be off by more than 1 %.
	MaxRate = 10_000_000
	// MaxBurst bounds a bucket: the default of twice the largest rate.
	MaxBurst = 2 * MaxRate

	// shardCount reduces lock contention between loops. Together the shards hold
	// at most 65,536 buckets, about 6 MiB (LIMIT-3).
	shardCount   = 16
	shardBuckets = 65_536 / shardCount

	// spanBound keeps sums of three spans within 63 bits: 73 years.
	spanBound = time.Duration(1) << 61
)

// Rate is a token bucket for each address: burst events at once, and rate
// events per second from then on. A nil Rate allows everything. Any
// goroutine.
//
// A bucket is one number: the time at which it is full again. It holds
// burst - (full-now) * rate events.
type Rate struct {
	// immutable after construction
	rate, burst int
	start       time.Time
	perEvent    float64       // nanoseconds in which a bucket gains one event
	refill      time.Duration // time to fill an empty bucket
	seed        maphash.Seed

	shards [shardCount]shard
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
		r.shards[i].init(buckets)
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
	k := keyOf(addr)
	at := min(max(now.Sub(r.start), 0), spanBound)
	cost := r.cost(n)
	s := &r.shards[maphash.Bytes(r.seed, k[:])%shardCount]
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.touchLocked(k, at)
	owed := max(b.full-at, 0)
	if owed > 0 && owed+cost > r.refill {
		// A batch larger than the burst needs a full bucket.
		return false, owed + min(cost, r.refill) - r.refill
	}
	if take {
		b.full = at + owed + cost
	}
	return true, 0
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
		n += r.shards[i].len()
	}
	return n
}

type shard struct {
	// immutable after construction
	most int

	mu sync.Mutex

	// guarded by mu
	index map[key]int32 // into buckets
	// buckets has no pointers, so the collector does not scan it. Element 0 is the
	// sentinel of the LRU list: next is the most recently used bucket, prev the
	// least.
	buckets []bucket
	free    int32 // first of the unused elements, linked by next; 0 is none
}

// bucket is the state of one address.
type bucket struct {
	full       time.Duration // when it is full again, since Rate.start
	next, prev int32
	key        key
}

func (s *shard) init(most int) {
	s.most = most
	s.index = map[key]int32{}
	s.buckets = make([]bucket, 1)
}

func (s *shard) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.index)
}

// touchLocked returns a key's bucket, creating a full one if needed, and marks
// it most recently used. The pointer is valid until the next call.
func (s *shard) touchLocked(k key, at time.Duration) *bucket {
	i, found := s.index[k]
	if found {
		s.unlinkLocked(i)
	} else {
		s.evictLocked(at)
		i = s.takeLocked()
		s.index[k] = i
		s.buckets[i].key, s.buckets[i].full = k, at
	}
	first := s.buckets[0].next
	s.buckets[i].next, s.buckets[i].prev = first, 0
	s.buckets[first].prev = i
	s.buckets[0].next = i
	return &s.buckets[i]
}

// evictLocked makes room for one bucket. It evicts up to two refilled buckets,
// so that the table shrinks without a timer, and the least recently used one if
// the shard is full.
func (s *shard) evictLocked(at time.Duration) {
	for range 2 {
		oldest := s.buckets[0].prev
		full := len(s.index) >= s.most
		if oldest == 0 || !full && s.buckets[oldest].full > at {
			return
		}
		s.unlinkLocked(oldest)
		delete(s.index, s.buckets[oldest].key)
		s.buckets[oldest].next = s.free
		s.free = oldest
	}
}

// takeLocked returns an unused element.
func (s *shard) takeLocked() int32 {
	if i := s.free; i != 0 {
		s.free = s.buckets[i].next
		return i
	}
	s.buckets = append(s.buckets, bucket{})
	return int32(len(s.buckets) - 1)
}

func (s *shard) unlinkLocked(i int32) {
	next, prev := s.buckets[i].next, s.buckets[i].prev
	s.buckets[next].prev = prev
	s.buckets[prev].next = next
}
