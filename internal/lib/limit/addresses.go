package limit

import (
	"maps"
	"net/netip"
	"sync"
)

// shrinkEntries is the peak size from which a nearly empty map is rebuilt,
// because Go maps never release memory. A smaller map takes a few hundred KiB.
const shrinkEntries = 4096

// Addresses counts what each address holds, connections for example, against
// one cap. A nil Addresses has no cap. Any goroutine.
type Addresses struct {
	// immutable after construction
	most int32

	mu sync.Mutex

	// guarded by mu; LIMIT-1, LIMIT-2
	held map[key]int32
	peak int // largest size of held since it was built
}

// NewAddresses returns counters capped at most per address, or nil if most <=
// 0.
func NewAddresses(most int) *Addresses {
	if most <= 0 {
		return nil
	}
	// No address can reach 2^31 connections.
	return &Addresses{most: int32(min(most, 1<<31-1)), held: map[key]int32{}}
}

// Acquire increments the address's count unless it is at the cap, and reports
// whether it did. Each success needs one Release. An invalid address always
// succeeds and is not counted. It allocates only when the table grows.
func (a *Addresses) Acquire(addr netip.Addr) bool {
	if a == nil || !addr.IsValid() {
		return true
	}
	k := keyOf(addr)
	a.mu.Lock()
	defer a.mu.Unlock()
	count := a.held[k]
	if count >= a.most {
		return false
	}
	a.held[k] = count + 1
	a.peak = max(a.peak, len(a.held))
	return true
}

// Release undoes one successful Acquire of the address. One without an
// Acquire does nothing.
func (a *Addresses) Release(addr netip.Addr) {
	if a == nil || !addr.IsValid() {
		return
	}
	k := keyOf(addr)
	a.mu.Lock()
	defer a.mu.Unlock()
	if count := a.held[k]; count > 1 {
		a.held[k] = count - 1
		return
	}
	delete(a.held, k)
	if a.peak >= shrinkEntries && len(a.held) <= a.peak/8 {
		a.shrinkLocked()
	}
}

// shrinkLocked rebuilds the map to release memory after a peak. It copies about
// an eighth as many entries as were removed, so Release takes amortised
// constant time.
func (a *Addresses) shrinkLocked() {
	held := make(map[key]int32, len(a.held))
	maps.Copy(held, a.held)
	a.held, a.peak = held, len(held)
}

// Len returns the number of addresses that hold something.
func (a *Addresses) Len() int {
	if a == nil {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.held)
}
