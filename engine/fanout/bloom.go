package fanout

import "iter"

// bloom is a Bloom filter whose single hash is the key itself. It rules out a key for a tenth
// of the cost of a map lookup: an event has a dozen keys (hashes under which filters may be
// indexed), usually only one is indexed, and with 10,000 filters the map is not in the CPU
// cache. With 16 to 32 bits per key, the false positive rate is at most 1 in 16.
type bloom struct {
	bits    []uint64 // the length is a power of two
	added   int      // keys added, including those removed later
	removed int
}

const (
	bloomKeys  = 4  // capacity of one word
	bloomWords = 16 // minimum size
	// bloomMaxKeys bounds a rebuild of the Bloom filter to about a millisecond. With more keys
	// than this, the filter answers "maybe" to every lookup. That costs little, because the
	// router (which decides what loops an event wakes) has usually narrowed an event's keys to
	// those that some loop has indexed.
	bloomMaxKeys = 1 << 15
)

// has reports whether k may have been added.
func (b *bloom) has(k uint64) bool {
	return len(b.bits) > 0 && b.bits[k>>6&uint64(len(b.bits)-1)]&(1<<(k&63)) != 0
}

// add reports whether there was room for k. If not, the caller must rebuild.
func (b *bloom) add(k uint64) bool {
	if b.added >= len(b.bits)*bloomKeys {
		return false
	}
	b.bits[k>>6&uint64(len(b.bits)-1)] |= 1 << (k & 63)
	b.added++
	return true
}

// drop counts a removed key. Its bit stays set, since other keys may share it.
// Once half the keys are removed, the next add forces a rebuild.
func (b *bloom) drop() {
	b.removed++
	if b.removed*2 > b.added {
		b.added = len(b.bits) * bloomKeys
	}
}

// rebuild resets the filter to the n given keys, with room for n more.
func (b *bloom) rebuild(keys iter.Seq[uint64], n int) {
	if n > bloomMaxKeys {
		*b = bloom{bits: []uint64{^uint64(0)}}
		return
	}
	words := bloomWords
	for words*bloomKeys < 2*n {
		words *= 2
	}
	*b = bloom{bits: make([]uint64, words)}
	for k := range keys {
		b.add(k)
	}
}
