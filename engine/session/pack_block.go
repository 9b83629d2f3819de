package session

import (
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/engine/stream"
)

// minDeadBytes and deadShare say when the records of trimmed entries are freed: once they take
// that many bytes, and that share of what their session counts. Freeing copies the block's other
// records, so a lower bound would cost more CPU time.
const (
	minDeadBytes = 4 << 10
	deadShare    = 16
)

// recordBlock holds the entries of a packed chunk, mostly as records.
//
//	slots:    [a][b][C][d]         no pointers
//	records:  aaaaaabbbbdddddd     no pointers; immutable, so readers may borrow parts
//	objects:  C                    too large, refused by the Packer, or inserted later
type recordBlock struct {
	packer  Packer
	slots   []packedSlot
	records string
	objects []*stream.Entry // nil for one that was trimmed
	dead    int             // bytes of records that no slot refers to any more
}

// packedSlot describes one entry of a block.
type packedSlot struct {
	point
	key Key

	offset    uint32 // of its record, or its index in objects
	length    uint16 // of its record; 0 for an object
	sizeBytes uint16 // its SizeBytes, if it has a record
}

func (sl *packedSlot) isObject() bool { return sl.length == 0 }

// packedBytes is what the entry adds to Buffers.PackedBytes.
func (sl *packedSlot) packedBytes() int64 {
	if sl.isObject() {
		return 0
	}
	return int64(sl.length) + SlotBytes
}

func (k *recordBlock) packedBytes() (n int64) {
	for i := range k.slots {
		n += k.slots[i].packedBytes()
	}
	return n
}

// chunk returns a new chunk that consists of the block.
func (k *recordBlock) chunk() *chunk {
	both := &struct { // one object for the collector
		chunk
		block recordBlock
	}{block: *k}
	c := &both.chunk
	c.block = &both.block
	c.low, c.high = c.lowest(), c.highest()
	return c
}

// entry returns the entry of slot i. One that has a record is a copy. With a lender it is
// borrowed, and refers to the block's bytes. Without one, it has bytes of its own, so that a
// stalled reader does not keep a whole block alive.
func (k *recordBlock) entry(i int, session string, l *Lender) *stream.Entry {
	sl := &k.slots[i]
	if sl.isObject() {
		return k.objects[sl.offset]
	}
	record := k.records[sl.offset:][:sl.length]
	var e *stream.Entry
	if l == nil {
		e = k.packer.Unpack(strings.Clone(record[flagBytes:]), nil)
	} else {
		e = l.lend(k.packer, record[flagBytes:])
	}
	setFlags(e, record[0])
	e.Session = session
	e.Sequence = sl.Sequence
	e.SizeBytes = int32(sl.sizeBytes)
	e.Restore(sl.pos)
	return e
}

// insert adds an entry that has arrived late at index i. It stays an object.
func (k *recordBlock) insert(i int, s slot) {
	if len(k.objects) >= 2*chunkSlots { // at least half of them have been trimmed
		*k = *k.copyOf(k.slots)
	}
	k.slots = slices.Insert(k.slots, i, packedSlot{point: pointOf(s.entry), key: s.key, offset: uint32(len(k.objects))})
	k.objects = append(k.objects, s.entry)
}

// removeFirst takes the lowest slot out, and returns it with its entry's SizeBytes.
func (k *recordBlock) removeFirst() (sl packedSlot, sizeBytes int32) {
	sl = k.slots[0]
	k.slots = k.slots[1:]
	if !sl.isObject() {
		k.dead += int(sl.length)
		return sl, int32(sl.sizeBytes)
	}
	sizeBytes = k.objects[sl.offset].SizeBytes
	k.objects[sl.offset] = nil
	return sl, sizeBytes
}

// copyOf returns a new block with some of the block's slots, and nothing that is dead.
func (k *recordBlock) copyOf(slots []packedSlot) *recordBlock {
	c := &recordBlock{packer: k.packer, slots: slices.Clone(slots)}
	size := 0
	for i := range slots {
		size += int(slots[i].length)
	}
	var records strings.Builder
	records.Grow(size)
	for i := range c.slots {
		sl := &c.slots[i]
		from := sl.offset
		if sl.isObject() {
			sl.offset = uint32(len(c.objects))
			c.objects = append(c.objects, k.objects[from])
		} else {
			sl.offset = uint32(records.Len())
			records.WriteString(k.records[from:][:sl.length])
		}
	}
	c.records = records.String()
	return c
}

// freeTrimmed frees the records of trimmed entries if they take too much (SESSION-8). Call it
// after a run of trimFirst.
func (s *buffer) freeTrimmed() {
	if s.order.inBlocks == 0 {
		return
	}
	k := s.order.chunks[0].block
	if k != nil && int64(k.dead) > max(minDeadBytes, s.bytes/deadShare) {
		*k = *k.copyOf(k.slots)
	}
}

// A record begins with the entry's flags.
const flagBytes = 1

const (
	flagSequenced = 1 << iota
	flagDroppable
	flagUrgent
	flagAwaited
)

func flagsOf(e *stream.Entry) (flags byte) {
	for i, isSet := range [...]bool{e.Sequenced, e.Droppable, e.Urgent, e.Awaited} {
		if isSet {
			flags |= flagSequenced << i
		}
	}
	return flags
}

func setFlags(e *stream.Entry, flags byte) {
	e.Sequenced = flags&flagSequenced != 0
	e.Droppable = flags&flagDroppable != 0
	e.Urgent = flags&flagUrgent != 0
	e.Awaited = flags&flagAwaited != 0
}
