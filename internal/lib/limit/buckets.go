package limit

import (
	"cmp"
	"sync"
	"time"
)

const (
	// MaxBuckets is how many keys a Buckets or a Rate remembers (LIMIT-3).
	MaxBuckets = 65_536

	// spanBound keeps sums of three spans within 63 bits: 73 years.
	spanBound = time.Duration(1) << 61
)

// origin is the time from which Buckets.Allow measures.
var origin = time.Now()

func sinceOrigin(now time.Time) time.Duration {
	return min(max(now.Sub(origin), -spanBound/2), spanBound)
}

// Buckets is a token bucket for each key. The zero value is ready to use. Any
// goroutine.
//
// A bucket's level is one number: the time at which it is full again. Amounts are times
// too, so each key can have its own rate: at r tokens per second, n tokens are
// n/r seconds.
type Buckets[K comparable] struct {
	// immutable after construction
	most int // 0 means MaxBuckets

	mu sync.Mutex

	// guarded by mu
	index map[K]int32 // into buckets
	// buckets has no pointers unless K does, so the collector need not scan it.
	// Element 0 is the sentinel of the LRU list: next is the most recently used
	// bucket, prev the least.
	buckets []bucket[K]
	free    int32 // first of the unused elements, linked by next; 0 is none
}

// bucket is the state of one key.
type bucket[K comparable] struct {
	full       time.Duration // when it is full again
	next, prev int32
	key        K
	sharing
}

// wait returns how long until the bucket holds cost. A cost above the capacity needs a
// full bucket.
func (b *bucket[K]) wait(cost, capacity, at time.Duration) time.Duration {
	debt := max(b.full-at, 0)
	return max(debt+min(cost, capacity)-capacity, 0)
}

// isIdle reports whether forgetting the bucket would change nothing.
func (b *bucket[K]) isIdle(at time.Duration) bool {
	return max(b.full, b.nextTurn[request], b.nextTurn[socket]) <= at
}

// Allow takes cost from k's bucket, which holds capacity, or takes nothing and
// returns how long until the same call would succeed. A full bucket grants any
// cost and goes into debt (LIMIT-4).
func (t *Buckets[K]) Allow(k K, cost, capacity time.Duration, now time.Time) (ok bool, retryAfter time.Duration) {
	return t.allow(k, min(cost, spanBound), capacity, sinceOrigin(now), true)
}

// allow is Allow on the caller's clock. It takes nothing unless take is set.
func (t *Buckets[K]) allow(k K, cost, capacity, at time.Duration, take bool) (ok bool, retryAfter time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.touchLocked(k, at)
	if wait := b.wait(cost, capacity, at); wait > 0 {
		return false, wait
	}
	if take {
		b.full = max(b.full, at) + cost
	}
	return true, 0
}

func (t *Buckets[K]) delete(k K) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i, found := t.index[k]; found {
		t.removeLocked(i)
	}
}

// DeleteFunc forgets the keys for which del returns true. It visits all keys.
func (t *Buckets[K]) DeleteFunc(del func(K) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, i := range t.index {
		if del(k) {
			t.removeLocked(i)
		}
	}
}

// Len returns the number of keys that are remembered.
func (t *Buckets[K]) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.index)
}

// touchLocked returns a key's bucket, creating a full one if needed, and marks
// it most recently used. The pointer is valid until the next call.
func (t *Buckets[K]) touchLocked(k K, at time.Duration) *bucket[K] {
	i, found := t.index[k]
	if found {
		t.unlinkLocked(i)
	} else {
		if t.index == nil {
			t.index, t.buckets = map[K]int32{}, make([]bucket[K], 1)
		}
		t.evictLocked(at)
		i = t.unusedLocked()
		t.index[k] = i
		t.buckets[i] = bucket[K]{key: k, full: at, sharing: sharing{seen: at, nextTurn: [kinds]time.Duration{at, at}, socketsUntil: at}}
	}
	first := t.buckets[0].next
	t.buckets[i].next, t.buckets[i].prev = first, 0
	t.buckets[first].prev = i
	t.buckets[0].next = i
	return &t.buckets[i]
}

// evictLocked makes room for one bucket. It evicts up to two refilled buckets,
// so that the table shrinks without a timer, and the least recently used one if
// the table is full.
func (t *Buckets[K]) evictLocked(at time.Duration) {
	for range 2 {
		oldest := t.buckets[0].prev
		full := len(t.index) >= cmp.Or(t.most, MaxBuckets)
		if oldest == 0 || (!full && !t.buckets[oldest].isIdle(at)) {
			return
		}
		t.removeLocked(oldest)
	}
}

func (t *Buckets[K]) removeLocked(i int32) {
	t.unlinkLocked(i)
	delete(t.index, t.buckets[i].key)
	t.buckets[i] = bucket[K]{next: t.free}
	t.free = i
}

// unusedLocked returns an unused element.
func (t *Buckets[K]) unusedLocked() int32 {
	if i := t.free; i != 0 {
		t.free = t.buckets[i].next
		return i
	}
	t.buckets = append(t.buckets, bucket[K]{})
	return int32(len(t.buckets) - 1)
}

func (t *Buckets[K]) unlinkLocked(i int32) {
	next, prev := t.buckets[i].next, t.buckets[i].prev
	t.buckets[next].prev = prev
	t.buckets[prev].next = next
}
