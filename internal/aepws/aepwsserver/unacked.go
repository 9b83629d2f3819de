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

// unackedTable stores the unacknowledged deliveries of all windows of a session, at
// most AEPWS_MAX_UNACKED (B60). Each takes 24 bytes, plus 4 to 8 in the hash
// table. Memory grows on demand, and trim frees it. Owned by the loop.
//
// Without the table, an out-of-order acknowledgement takes up to 10 us to find
// in a list of 1,000.
type unackedTable struct {
	plan    *retryPlan // immutable
	slots   []unacked  // len and cap at most plan.unacked
	free    uint16     // slot + 1 of the first that is free; 0: none
	used    int
	table   []uint16 // slot + 1 by key, linear probing; a power of 2, half full
	windows uint64   // made so far
}

func newUnackedTable(plan *retryPlan) *unackedTable { return &unackedTable{plan: plan} }

// full reports whether the session must wait for an acknowledgement.
func (t *unackedTable) full() bool { return t.used >= t.plan.unacked }

// trim frees the memory of an idle session if everything is acknowledged.
func (t *unackedTable) trim() {
	if t.used == 0 {
		t.slots = nil
		t.free = 0
		t.table = nil
	}
}

// at returns a slot. Slots are numbered from 1.
func (t *unackedTable) at(slot uint16) *unacked { return &t.slots[slot-1] }

// take puts an event into a slot and returns its number. The table must not be
// full.
func (t *unackedTable) take(e unacked) uint16 {
	t.used++
	slot := t.free
	if slot != 0 {
		t.free = t.at(slot).next
		*t.at(slot) = e
	} else {
		if len(t.slots) == cap(t.slots) {
			t.grow()
		}
		t.slots = append(t.slots, e)
		slot = uint16(len(t.slots))
	}
	t.index(slot)
	return slot
}

// put frees a slot.
func (t *unackedTable) put(slot uint16) {
	t.unindex(slot)
	t.at(slot).next = t.free
	t.free = slot
	t.used--
}

// grow makes room; all slots are in use.
func (t *unackedTable) grow() {
	count := min(max(16, 2*cap(t.slots)), t.plan.unacked)
	grown := make([]unacked, len(t.slots), count)
	copy(grown, t.slots)
	t.slots = grown
	size := 32
	for size < 2*count {
		size *= 2
	}
	t.table = make([]uint16, size)
	for i := range t.slots {
		t.index(uint16(i + 1))
	}
}

// index adds a slot to the table.
func (t *unackedTable) index(slot uint16) {
	mask := uint64(len(t.table) - 1)
	i := t.at(slot).key & mask
	for t.table[i] != 0 {
		i = (i + 1) & mask
	}
	t.table[i] = slot
}

// unindex removes a slot from the table by backward-shift deletion, so that no
// probe stops at the hole.
func (t *unackedTable) unindex(slot uint16) {
	mask := uint64(len(t.table) - 1)
	hole := t.at(slot).key & mask
	for t.table[hole] != slot {
		hole = (hole + 1) & mask
	}
	for i := (hole + 1) & mask; t.table[i] != 0; i = (i + 1) & mask {
		home := t.at(t.table[i]).key & mask
		if (i-home)&mask >= (i-hole)&mask {
			t.table[hole] = t.table[i]
			hole = i
		}
	}
	t.table[hole] = 0
}

// find returns the slot with the key and number, or 0. Number 0 selects the
// oldest event with the key.
func (t *unackedTable) find(key uint64, number int64) (slot uint16) {
	if t.used == 0 {
		return 0
	}
	mask := uint64(len(t.table) - 1)
	for i := key & mask; t.table[i] != 0; i = (i + 1) & mask {
		e := t.at(t.table[i])
		switch {
		case e.key != key:
		case e.number == number:
			return t.table[i]
		case number == 0 && (slot == 0 || e.number < t.at(slot).number):
			slot = t.table[i]
		}
	}
	return slot
}
