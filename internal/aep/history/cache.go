package history

import (
	"math"
	"slices"
	"sort"
	"sync"
	"time"
)

const (
	// DefaultCacheBytes holds about 80,000 small events.
	DefaultCacheBytes = 64 << 20
	// The index's segments get 1/segmentShare of the cache.
	segmentShare = 16
	// parsedGrowth is about how many times larger than its text a small event is in a block.
	parsedGrowth = 3
	// minBlocks is how many blocks fit into a small cache.
	minBlocks = 12

	// A block is evicted when nobody has read it for blockIdle. After blockLife it is evicted in
	// any case, because damage to its batches is noticed only when they are read from storage
	// again.
	blockIdle = 10 * time.Second
	blockLife = time.Minute
	// For shortageHold after a shortage of memory, the blocks get 1/shortageShare of their room.
	shortageHold  = 10 * time.Second
	shortageShare = 4

	// maxDemands bounds the ranges whose direct reads are counted.
	maxDemands = 4096
)

// cache holds the blocks that several readers need. Package postings has the design.
// It does no I/O. Any goroutine.
type cache struct {
	maxBytes int64 // immutable after construction

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	entries    []*cacheEntry // ascending and disjoint
	starts     []uint64      // each entry's from, side by side for a quick search
	bytes      int64
	fleetBytes map[string]int64 // of the blocks that each fleet's readers have loaded
	demand     map[uint64]int   // the cost of recent direct reads, by the start of their range
	uses       uint64           // counts the uses of blocks
	trims      trims            // no block has an event that these have removed
	resets     uint64
	shortUntil time.Time
	evictedAt  time.Time
}

// cacheEntry is a range that is cached or being loaded.
type cacheEntry struct {
	// Immutable after construction.
	rangeFrom uint64 // its key in the demand
	from      uint64
	fleet     string
	began     time.Time
	loaded    chan struct{} // closed when the load has ended

	// Guarded by the cache's mu.
	next    uint64
	block   *block // nil while it is being loaded
	lastUse uint64
	usedAt  time.Time
}

// blockTextBytes returns about how much text a block should have: up to 2 MiB, and less in a
// small cache, so that minBlocks blocks still fit.
func (c *cache) blockTextBytes() int {
	return int(max(min(c.maxBytes/minBlocks/parsedGrowth, 2*spanBytes), 1))
}

// shareBytes returns the room of a fleet that shares the cache with its present users.
func (c *cache) shareBytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.roomLocked() / int64(max(len(c.fleetBytes), 1))
}

// isOverfull reports whether readers have lately needed more blocks than fit.
func (c *cache) isOverfull() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.evictedAt) < blockIdle
}

func (c *cache) roomLocked() int64 {
	if time.Now().Before(c.shortUntil) {
		return c.maxBytes / shortageShare
	}
	return c.maxBytes
}

// searchLocked returns how many entries begin at or before a number.
func (c *cache) searchLocked(number uint64) int {
	return sort.Search(len(c.starts), func(i int) bool { return c.starts[i] > number })
}

// covers reports whether a number's block is cached or being loaded.
func (c *cache) covers(number uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entryLocked(number) != nil
}

func (c *cache) entryLocked(number uint64) *cacheEntry {
	if i := c.searchLocked(number); i > 0 && number < c.entries[i-1].next {
		return c.entries[i-1]
	}
	return nil
}

// find returns the block that covers a number, and what retention has removed around it.
// If the block is being loaded, it returns a channel to wait on instead.
func (c *cache) find(number uint64, now time.Time) (b *block, t trims, loading <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entryLocked(number)
	if e == nil {
		return nil, t, nil
	}
	if e.block == nil {
		return nil, t, e.loaded
	}
	c.uses++
	e.lastUse, e.usedAt = c.uses, now
	return e.block, c.trims, nil
}

// want records that a reader has read batch number directly from the log, at some cost, and
// decides whether its range is worth caching. It is once the direct reads add up to
// loadAfterReads times the cost of the whole range. want then reserves and returns an entry for
// the uncached part around number. The caller must load that part, which ends before next, and
// call finish.
func (c *cache) want(r blockRange, number uint64, cost int, fleet string) (e *cacheEntry, next uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.demand == nil || len(c.demand) >= maxDemands {
		c.demand = map[uint64]int{}
	}
	c.demand[r.from] += cost
	if c.demand[r.from] < loadAfterReads*r.cost() {
		return nil, 0
	}
	delete(c.demand, r.from)
	rangeFrom := r.from
	i := c.searchLocked(number)
	if i > 0 {
		r.from = max(r.from, c.entries[i-1].next)
	}
	if i < len(c.entries) {
		r.next = min(r.next, c.entries[i].from)
	}
	if r.from > number { // another reader was quicker
		return nil, 0
	}
	e = &cacheEntry{rangeFrom: rangeFrom, from: r.from, next: r.next, fleet: fleet, began: time.Now(), loaded: make(chan struct{})}
	c.entries = slices.Insert(c.entries, i, e)
	c.starts = slices.Insert(c.starts, i, e.from)
	return e, e.next
}

// finish ends a load, which has seen t last. b is nil if it has failed.
func (c *cache) finish(e *cacheEntry, b *block, t trims) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(e.loaded)
	if !slices.Contains(c.entries, e) { // a reset or a shortage came between
		return
	}
	room := c.roomLocked()
	if b != nil && b.bytes > room && c.demand != nil {
		c.demand[e.rangeFrom] = math.MinInt // another load would be in vain too
	}
	if b == nil || b.bytes > room || b.isTrimmed(t) || b.isTrimmed(c.trims) {
		c.dropLocked(func(other *cacheEntry) bool { return other == e })
		return
	}
	c.trimLocked(t) // a reader must know of every hole in the block
	for c.bytes+b.bytes > room {
		c.evictedAt = time.Now()
		victim := c.victimLocked()
		c.dropLocked(func(other *cacheEntry) bool { return other == victim })
	}
	c.uses++
	e.lastUse, e.usedAt = c.uses, time.Now()
	e.block, e.next = b, b.next
	if c.fleetBytes == nil {
		c.fleetBytes = map[string]int64{}
	}
	c.bytes += b.bytes
	c.fleetBytes[e.fleet] += b.bytes
}

// victimLocked returns the least recently used block of the fleet that holds most.
func (c *cache) victimLocked() (victim *cacheEntry) {
	var most int64
	for _, e := range c.entries {
		if e.block == nil {
			continue
		}
		if held := c.fleetBytes[e.fleet]; held > most || (held == most && e.lastUse < victim.lastUse) {
			victim, most = e, held
		}
	}
	return victim
}

// dropLocked removes some entries. A reader keeps the block that it is reading.
func (c *cache) dropLocked(which func(*cacheEntry) bool) {
	c.starts = c.starts[:0]
	c.entries = slices.DeleteFunc(c.entries, func(e *cacheEntry) bool {
		if !which(e) {
			c.starts = append(c.starts, e.from)
			return false
		}
		if e.block != nil {
			c.bytes -= e.block.bytes
			c.fleetBytes[e.fleet] -= e.block.bytes
			if c.fleetBytes[e.fleet] == 0 {
				delete(c.fleetBytes, e.fleet)
			}
		}
		return true
	})
}

// dropBlocks removes some of the loaded blocks.
func (c *cache) dropBlocks(which func(*block) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropLocked(func(e *cacheEntry) bool { return e.block != nil && which(e.block) })
}

// erase drops the cached blocks that have events of a session which one of the records deletes.
// Call it after the index has those deletions, so that a block whose load ends later is checked
// against them.
func (c *cache) erase(records []Record) {
	for i := range records {
		if records[i].Kind != KindDelete {
			continue
		}
		fleet, hash := records[i].Fleet, hashOf(records[i].Session)
		c.dropBlocks(func(b *block) bool { return b.fleets[fleet] != 0 && b.hasSession(hash) })
	}
}

// noteDamage drops the block that has an intact copy of a damaged batch.
func (c *cache) noteDamage(number uint64) {
	c.dropBlocks(func(b *block) bool {
		i := b.search(number)
		return i < len(b.batches) && b.batches[i].end.Batch == number && b.batches[i].gap == ""
	})
}

// knownTrims returns what the cache knows of retention, and how often it has been reset.
func (c *cache) knownTrims() (t trims, resets uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.trims, c.resets
}

// trim drops the blocks that retention has reached, unless t was read before a reset.
func (c *cache) trim(t trims, resets uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if resets == c.resets {
		c.trimLocked(t)
	}
}

func (c *cache) trimLocked(t trims) {
	if later := c.trims.with(t); later != c.trims {
		c.trims = later
		c.dropLocked(func(e *cacheEntry) bool { return e.block != nil && e.block.isTrimmed(later) })
	}
}

// expire drops the blocks that are idle or old, and forgets the demand.
func (c *cache) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.demand = nil
	c.dropLocked(func(e *cacheEntry) bool {
		return e.block != nil && (time.Since(e.usedAt) >= blockIdle || time.Since(e.began) >= blockLife)
	})
}

// shrink empties the cache in a shortage of memory, and reports whether it had blocks.
func (c *cache) shrink() (freed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	freed = c.bytes > 0
	c.shortUntil = time.Now().Add(shortageHold)
	c.dropLocked(func(*cacheEntry) bool { return true })
	return freed
}

// reset empties the cache for a log in this state.
func (c *cache) reset(state State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resets++
	c.demand = nil
	c.trims = trims{state.First, state.Drops}
	c.dropLocked(func(*cacheEntry) bool { return true })
}

func (c *cache) heldBytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
