package aepwsserver

// unacked is a delivery that awaits its acknowledgement. It has no pointers, so
// the garbage collector does not scan it. Its attempt count follows from its
// position in the window (AEPWS-6).
type unacked struct {
	number int64  // the event's number in the log
	key    uint64 // see window.key
	due    uint32 // tick at which the ack timeout and back-off are over
	next   uint16 // slot + 1 of the next in the window or the free list; 0: none
	prev   uint16 // slot + 1 of the one before it in the window; 0: none
}

// budget stores the unacknowledged deliveries of all windows of a session, at
// most AEPWS_MAX_UNACKED (B60). Each takes 24 bytes, plus 4 to 8 in the hash
// table. Memory grows on demand, and trim frees it. Owned by the loop.
//
// Without the table, an out-of-order acknowledgement takes up to 10 us to find
// in a list of 1,000.
type budget struct {
	plan    *retryPlan // immutable
	slots   []unacked  // len and cap at most plan.unacked
	free    uint16     // slot + 1 of the first that is free; 0: none
	used    int
	table   []uint16 // slot + 1 by key, linear probing; a power of 2, half full
	windows uint64   // made so far
}

func newBudget(plan *retryPlan) *budget { return &budget{plan: plan} }

// full reports whether the session must wait for an acknowledgement.
func (b *budget) full() bool { return b.used >= b.plan.unacked }

// trim frees the memory of an idle session if everything is acknowledged.
func (b *budget) trim() {
	if b.used == 0 {
		b.slots, b.free, b.table = nil, 0, nil
	}
}

// at returns a slot. Slots are numbered from 1.
func (b *budget) at(slot uint16) *unacked { return &b.slots[slot-1] }

// take puts an event into a slot and returns its number. The budget must not be
// full.
func (b *budget) take(e unacked) uint16 {
	b.used++
	slot := b.free
	if slot != 0 {
		b.free = b.at(slot).next
		*b.at(slot) = e
	} else {
		if len(b.slots) == cap(b.slots) {
			b.grow()
		}
		b.slots = append(b.slots, e)
		slot = uint16(len(b.slots))
	}
	b.index(slot)
	return slot
}

// put frees a slot.
func (b *budget) put(slot uint16) {
	b.unindex(slot)
	b.at(slot).next = b.free
	b.free = slot
	b.used--
}

// grow makes room; all slots are in use.
func (b *budget) grow() {
	count := min(max(16, 2*cap(b.slots)), b.plan.unacked)
	grown := make([]unacked, len(b.slots), count)
	copy(grown, b.slots)
	b.slots = grown
	size := 32
	for size < 2*count {
		size *= 2
	}
	b.table = make([]uint16, size)
	for i := range b.slots {
		b.index(uint16(i + 1))
	}
}

// index adds a slot to the table.
func (b *budget) index(slot uint16) {
	mask := uint64(len(b.table) - 1)
	i := b.at(slot).key & mask
	for b.table[i] != 0 {
		i = (i + 1) & mask
	}
	b.table[i] = slot
}

// unindex removes a slot from the table by backward-shift deletion, so that no
// probe stops at the hole.
func (b *budget) unindex(slot uint16) {
	mask := uint64(len(b.table) - 1)
	hole := b.at(slot).key & mask
	for b.table[hole] != slot {
		hole = (hole + 1) & mask
	}
	for i := (hole + 1) & mask; b.table[i] != 0; i = (i + 1) & mask {
		home := b.at(b.table[i]).key & mask
		if (i-home)&mask >= (i-hole)&mask {
			b.table[hole] = b.table[i]
			hole = i
		}
	}
	b.table[hole] = 0
}

// find returns the slot with the key and number, or 0. Number 0 selects the
// oldest event with the key.
func (b *budget) find(key uint64, number int64) (slot uint16) {
	if b.used == 0 {
		return 0
	}
	mask := uint64(len(b.table) - 1)
	for i := key & mask; b.table[i] != 0; i = (i + 1) & mask {
		e := b.at(b.table[i])
		switch {
		case e.key != key:
		case e.number == number:
			return b.table[i]
		case number == 0 && (slot == 0 || e.number < b.at(slot).number):
			slot = b.table[i]
		}
	}
	return slot
}
