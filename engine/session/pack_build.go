package session

import (
	"math"
	"strings"
)

const (
	// maxPackedBytes is the SizeBytes of the largest entry that gets a record. Larger ones are
	// too few to slow the collector.
	maxPackedBytes = 4 << 10
	// A block ends once its records have blockBytes, which bounds the time for which building or
	// copying one holds a shard's lock (CORE-4).
	blockBytes = 128 << 10
	// packedSlotBytes is what a packed entry takes beside its record: its slot, and its key in a
	// set that is half full.
	packedSlotBytes = 48 + 32

	// Go rounds an allocation of up to largestClassBytes up to a size class, mostly by less than
	// an eighth, and a larger one up to whole pages.
	largestClassBytes = 32 << 10
	pageBytes         = 8 << 10
)

// blockBuilder makes blocks. It keeps its scratch memory from one to the next.
type blockBuilder struct {
	records []byte
	ends    []int // of each entry's record, which is empty if it has none
}

// build returns a block with the first slots of run: at least one, and all if they fit.
func (w *blockBuilder) build(p Packer, run []slot) *recordBlock {
	saved := w.encode(p, run)

	// The allocator's rounding must not cost more than packing saves (SESSION-8). If it might,
	// ask for less, and let the last entries stay objects unless the rounding makes room.
	size := len(w.records)
	rounding := size / 8
	if size > largestClassBytes {
		rounding = pageBytes
	}
	var records strings.Builder
	records.Grow(size - min(max(rounding-saved, 0), rounding))

	k := &recordBlock{packer: p, slots: make([]packedSlot, len(w.ends))}
	start, used := 0, 0
	for i, end := range w.ends {
		e, sl := run[i].entry, &k.slots[i]
		sl.point, sl.key = pointOf(e), run[i].key
		if start < end && end <= records.Cap() {
			sl.offset, sl.length = uint32(start), uint16(end-start)
			sl.sizeBytes = uint16(e.SizeBytes)
			used = end
		} else {
			sl.offset = uint32(len(k.objects))
			k.objects = append(k.objects, e)
		}
		start = end
	}
	records.Write(w.records[:used])
	k.records = records.String()
	return k
}

// encode fills the builder with the records of the first slots of run. It returns how much less
// memory they take than their entries count.
func (w *blockBuilder) encode(p Packer, run []slot) (saved int) {
	w.records, w.ends = w.records[:0], w.ends[:0]
	for _, s := range run {
		start, e := len(w.records), s.entry
		if start >= blockBytes {
			break
		}
		if e.SizeBytes <= maxPackedBytes && !e.Withdrawn() {
			w.records = p.AppendPacked(append(w.records, flagsOf(e)), e.Event)
		}
		if length := len(w.records) - start; length > flagBytes && length <= math.MaxUint16 {
			saved += int(entryBytes(e)) - length - packedSlotBytes
		} else {
			w.records = w.records[:start]
		}
		w.ends = append(w.ends, len(w.records))
	}
	return saved
}
