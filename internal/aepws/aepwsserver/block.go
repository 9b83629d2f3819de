package aepwsserver

import (
	"slices"
	"sort"
	"sync"

	"github.com/sluice-relay/sluice/engine/postings"
)

// blockEvents is the most events in a block. pageBytes bounds their text.
const blockEvents = 1024

// block is a run of events from the log, parsed, with their postings. It implements
// source. Immutable; any goroutine.
type block struct {
	first, end int64 // first <= number < end
	events     []*entry
	list       *postings.List
	bytes      int64
}

// newBlock takes at least one event.
func newBlock(events []*entry) *block {
	b := &block{first: events[0].number, end: events[0].number + int64(len(events)), events: events}
	var builder postings.Builder
	var keys []uint64
	for i, e := range events {
		keys = e.AppendKeys(keys[:0])
		builder.Add(i, keys)
		b.bytes += int64(len(e.text) + len(e.id) + entryBytes)
	}
	b.list = builder.Build()
	b.bytes += int64(b.list.Bytes())
	return b
}

func (b *block) has(number int64) bool { return b.first <= number && number < b.end }

func (b *block) at(number int64) *entry {
	if !b.has(number) {
		return nil
	}
	return b.events[number-b.first]
}

func (b *block) postings(_, _ int64) (list *postings.List, first, end int64) {
	return b.list, b.first, b.end
}

// blockCache keeps the recently used blocks for all loops (B73). Erased events are marked in place,
// so only eviction outdates a block, and hub.cached checks that. Any goroutine.
type blockCache struct {
	maxBytes int64 // immutable after construction

	mu sync.Mutex

	// Guarded by mu.
	slots []blockSlot // ascending and disjoint
	bytes int64
	uses  uint64
}

type blockSlot struct {
	*block
	used uint64 // the cache's uses when it was last used
}

// get returns the block that has a number, or nil.
func (c *blockCache) get(number int64) *block {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := c.findLocked(number)
	if i == len(c.slots) || !c.slots[i].has(number) {
		return nil
	}
	c.uses++
	c.slots[i].used = c.uses
	return c.slots[i].block
}

func (c *blockCache) all() []blockSlot {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.slots)
}

// missing returns the numbers to read for one that is not cached. They are aligned, so
// that subscriptions at slightly different places read the same block.
func (c *blockCache) missing(number int64) (first, end int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first = number - (number-1)%blockEvents
	end = first + blockEvents
	i := c.findLocked(number)
	if i > 0 {
		first = max(first, c.slots[i-1].end)
	}
	if i < len(c.slots) && number < c.slots[i].first {
		end = min(end, c.slots[i].first)
	}
	return first, end
}

// add replaces the blocks that b overlaps, and drops the least recently used to make room.
func (c *blockCache) add(b *block) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropLocked(func(s blockSlot) bool { return s.first < b.end && b.first < s.end })
	c.uses++
	c.slots = slices.Insert(c.slots, c.findLocked(b.first), blockSlot{b, c.uses})
	c.bytes += b.bytes
	for c.bytes > c.maxBytes {
		oldest := c.uses
		for _, s := range c.slots {
			oldest = min(oldest, s.used)
		}
		c.dropLocked(func(s blockSlot) bool { return s.used == oldest })
	}
}

// sweep drops the blocks that nobody has used since the sweep that returned mark, and
// reports whether any are left.
func (c *blockCache) sweep(mark uint64) (next uint64, left bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropLocked(func(s blockSlot) bool { return s.used <= mark })
	return c.uses, len(c.slots) > 0
}

// findLocked returns the index of the first block that ends after a number.
func (c *blockCache) findLocked(number int64) int {
	return sort.Search(len(c.slots), func(i int) bool { return c.slots[i].end > number })
}

func (c *blockCache) dropLocked(unwanted func(blockSlot) bool) {
	c.slots = slices.DeleteFunc(c.slots, unwanted)
	c.bytes = 0
	for _, s := range c.slots {
		c.bytes += s.bytes
	}
}

// cached returns the cached block that has an event, or nil. It returns nil once the event
// has left the log, so that the cache changes no answer.
func (h *hub) cached(number int64) *block {
	if number <= h.evicted() {
		return nil
	}
	return h.cache.get(number)
}

// readBlock returns a block that has an event, from the cache or the log. It blocks.
func (h *hub) readBlock(number int64) (*block, error) {
	if b := h.cached(number); b != nil {
		return b, nil
	}
	first, end := h.cache.missing(number)
	first = min(max(first, h.evicted()+1), number)
	events, err := h.page(first-1, int(end-first))
	if err != nil || first+int64(len(events)) <= number {
		// Other events of the block may be evicted, damaged or large. They must not fail this one.
		events, err = h.page(number-1, min(int(end-number), pageEvents))
	}
	if err != nil {
		return nil, err
	}
	if events = runWith(events, number); events == nil {
		return nil, errNoEvents
	}
	b := newBlock(events)
	h.cache.add(b)
	h.erasures.hide(events...)
	return b, nil
}

// runWith returns the consecutive events that include a number, or nil. That is all of a page,
// unless another program has deleted rows.
func runWith(page []*entry, number int64) []*entry {
	for len(page) > 0 && page[0].number <= number {
		n := sort.Search(len(page), func(i int) bool { return page[i].number > page[0].number+int64(i) })
		if number <= page[n-1].number {
			return page[:n]
		}
		page = page[n:]
	}
	return nil
}
