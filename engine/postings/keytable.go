package postings

import (
	"math/bits"
	"slices"
)

// keyTable numbers distinct keys from 0. It is a hash table with linear probing,
// at most half full. Unlike a map, it has a known size and does not hash the keys
// again. They are hashes with a secret seed, so no publisher can make them collide.
type keyTable struct {
	keys  []uint64 // by number
	slots []uint32 // a key's number plus 1, or 0; the length is a power of two
}

// find returns the number of a key, or -1.
func (t *keyTable) find(key uint64) int {
	if len(t.slots) == 0 {
		return -1
	}
	return int(*t.slot(key)) - 1
}

// add returns the number of a key, which is the next one if the key is new.
func (t *keyTable) add(key uint64) int {
	if 2*len(t.keys) >= len(t.slots) {
		t.grow()
	}
	slot := t.slot(key)
	if *slot == 0 {
		t.keys = append(t.keys, key)
		*slot = uint32(len(t.keys))
	}
	return int(*slot) - 1
}

// slot returns the slot that has the key, or the empty one where it belongs.
func (t *keyTable) slot(key uint64) *uint32 {
	size := uint64(len(t.slots))
	i, _ := bits.Mul64(key*0x9e3779b97f4a7c15, size) // Fibonacci hashing
	for t.slots[i] != 0 && t.keys[t.slots[i]-1] != key {
		i = (i + 1) & (size - 1)
	}
	return &t.slots[i]
}

func (t *keyTable) grow() {
	size := max(2*len(t.slots), 64)
	t.slots = append(t.slots[:0], make([]uint32, size)...)
	for n, key := range t.keys {
		*t.slot(key) = uint32(n + 1)
	}
}

func (t *keyTable) clone() keyTable {
	return keyTable{slices.Clone(t.keys), slices.Clone(t.slots)}
}
