package fanout

import (
	"slices"
	"unsafe"
)

const recordBytes = int(unsafe.Sizeof(Record{}))

// batchPool is a free list of batches. Owned by the loop.
type batchPool struct {
	spare    []*Batch
	maxBytes int // a batch whose buffer has grown beyond this is not kept
}

// get returns an empty batch, which comes back to the pool when its last reference is released.
func (bp *batchPool) get() *Batch {
	if b := popSpare(&bp.spare); b != nil {
		return b
	}
	return &Batch{pool: bp}
}

// put returns an unreferenced batch to the pool. It does not reuse bytes that belong to an
// entry.
func (bp *batchPool) put(b *Batch) {
	if b == nil || len(bp.spare) >= spareBatches || cap(b.buf) > bp.maxBytes {
		return
	}
	clear(b.recs)
	*b = Batch{buf: b.buf[:0], ends: b.ends[:0], units: b.units[:0], recs: b.recs[:0], pool: bp}
	bp.spare = append(bp.spare, b)
}

// shrink is for a batch that only outputs still use, and that may wait there for long. It gives
// up what they do not need. A pooled buffer is as large as the largest batch that it has held, so
// if it is oversized, the batch keeps a copy of its content and leaves the pool.
func (b *Batch) shrink() {
	b.dropHeavyEntries()
	b.queued = nil
	b.kept = nil
	if b.pool == nil {
		return
	}
	used := len(b.buf) + len(b.recs)*recordBytes
	if !isOversized(used, cap(b.buf)+cap(b.recs)*recordBytes) {
		return
	}
	pooled := *b
	if len(b.buf) > 0 { // or else it has copied no bytes
		b.bytes = slices.Clone(b.bytes)
	} else if len(b.bytes) == 0 {
		b.bytes = nil
	}
	b.ends = append([]int(nil), b.ends...)
	b.units = append([]unit(nil), b.units...)
	b.recs = slices.Clone(b.recs)
	b.buf = nil
	b.pool = nil
	pooled.pool.put(&pooled)
}

// isOversized reports whether memory is so much larger than its content that a copy pays.
func isOversized(usedBytes, heldBytes int) bool { return heldBytes > usedBytes*3/2+64 }
