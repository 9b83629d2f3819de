package history

import (
	"sync"
	"time"
)

// segmentCache holds the segments that were last read from the catalog. Any goroutine.
type segmentCache struct {
	maxBytes int64 // immutable after construction; one segment is kept in any case

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	held  map[segmentID]*heldSegment
	bytes int64
}

type segmentID struct{ base, last uint64 }

type heldSegment struct {
	pairs  []uint64
	usedAt time.Time
}

func newSegmentCache(maxBytes int64) *segmentCache {
	return &segmentCache{maxBytes: maxBytes, held: map[segmentID]*heldSegment{}}
}

// fill gives a copy of a segment its pairs, and reports whether the cache has them.
func (c *segmentCache) fill(s *segment) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.held[segmentID{s.base, s.last}]
	if h == nil {
		return false
	}
	h.usedAt = time.Now()
	s.pairs, s.paged = h.pairs, false
	return true
}

// add caches a segment, and evicts random ones to make room. Searches go through the segments
// in order, so evicting the least recently used would always evict the one that is needed next.
func (c *segmentCache) add(s *segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := segmentID{s.base, s.last}
	if c.held[id] != nil {
		return
	}
	c.bytes += 8 * int64(cap(s.pairs))
	for other := range c.held {
		if c.bytes <= c.maxBytes {
			break
		}
		c.dropLocked(other)
	}
	c.held[id] = &heldSegment{s.pairs, time.Now()}
}

// expire drops the segments that have been idle for so long.
func (c *segmentCache) expire(idle time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, h := range c.held {
		if time.Since(h.usedAt) >= idle {
			c.dropLocked(id)
		}
	}
}

func (c *segmentCache) dropLocked(id segmentID) {
	c.bytes -= 8 * int64(cap(c.held[id].pairs))
	delete(c.held, id)
}

func (c *segmentCache) heldBytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
