package session

import "github.com/sluice-relay/sluice/engine/stream"

// chunk is a run of at most chunkSlots entries. A loose chunk has them in slots, of which those
// before start are free. A packed chunk has them in its block instead.
type chunk struct {
	slots []slot
	start int
	block *recordBlock // nil if the chunk is loose

	// low <= Pos <= high for every entry.
	low, high stream.Pos
}

func newChunk(slots int) *chunk {
	return &chunk{slots: make([]slot, 0, slots), low: ^stream.Pos(0)}
}

// live returns the slots of a loose chunk.
func (c *chunk) live() []slot { return c.slots[c.start:] }

func (c *chunk) len() int {
	if c.block != nil {
		return len(c.block.slots)
	}
	return len(c.slots) - c.start
}

// point returns the point of the entry at index i.
func (c *chunk) point(i int) point {
	if c.block != nil {
		return c.block.slots[i].point
	}
	return pointOf(c.slots[c.start+i].entry)
}

func (c *chunk) key(i int) Key {
	if c.block != nil {
		return c.block.slots[i].key
	}
	return c.slots[c.start+i].key
}

// reserve makes room for a slot at index i, and reports whether it could.
// The slots are moved to the front only once a quarter of the chunk is free there, so
// moving costs amortised constant time.
func (c *chunk) reserve(i int) bool {
	room := cap(c.slots)
	switch {
	case c.block != nil:
		return c.len() < chunkSlots
	case len(c.slots) < room || (i == 0 && c.start > 0):
		return true
	case c.start >= room/4:
		n := copy(c.slots, c.live())
		clear(c.slots[n:])
		c.slots, c.start = c.slots[:n], 0
		return true
	case room < chunkSlots:
		c.slots = append(make([]slot, 0, min(2*room, chunkSlots)), c.live()...)
		c.start = 0
		return true
	}
	return false
}

// insert puts s at live index i. The room for it is reserved.
func (c *chunk) insert(i int, s slot) {
	c.low, c.high = min(c.low, s.entry.Pos()), max(c.high, s.entry.Pos())
	if c.block != nil {
		c.block.insert(i, s)
		return
	}
	if i == 0 && c.start > 0 {
		c.start--
		c.slots[c.start] = s
		return
	}
	c.slots = append(c.slots, s)
	if live := c.live(); i < len(live)-1 {
		copy(live[i+1:], live[i:])
		live[i] = s
	}
}

// splitOff moves the entries from index i on into a new chunk.
func (c *chunk) splitOff(i int) (right *chunk) {
	if k := c.block; k != nil {
		right = k.copyOf(k.slots[i:]).chunk()
		*k = *k.copyOf(k.slots[:i])
	} else {
		right = newChunk(chunkSlots)
		right.slots = append(right.slots, c.live()[i:]...)
		right.low, right.high = right.lowest(), right.highest()
		clear(c.live()[i:])
		c.slots = c.slots[:c.start+i]
	}
	c.low, c.high = c.lowest(), c.highest()
	return right
}

// lowest returns the lowest position of the live slots.
func (c *chunk) lowest() stream.Pos {
	low := ^stream.Pos(0)
	for i := range c.len() {
		low = min(low, c.point(i).pos)
	}
	return low
}

// highest returns the highest position of the live slots.
func (c *chunk) highest() (high stream.Pos) {
	for i := range c.len() {
		high = max(high, c.point(i).pos)
	}
	return high
}
