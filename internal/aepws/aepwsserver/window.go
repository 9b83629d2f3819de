package aepwsserver

import (
	"errors"
	"time"
)

// Errors of window.sent, which leave the window unchanged.
var (
	errWindowFull  = errors.New("too many unacknowledged events")
	errWindowOrder = errors.New("number does not come after the last one sent")
	errWindowEnded = errors.New("subscription has ended")
)

// window tracks the unacknowledged deliveries of an at_least_once or replayable
// subscription (B57, B58, B60), as a linked list in the unackedTable's slots, ordered
// by number. The delay depends only on the attempt, so events on the same
// attempt form a run, with higher attempts first (AEPWS-6). Finding the next
// deadline takes one look at the head of each run.
//
// Every operation on one event takes constant time. Times are durations since a
// fixed moment no earlier than the relay's start. A clock that goes backwards
// is treated as stopped. Owned by the loop.
type window struct {
	unacked *unackedTable // immutable
	salt    uint64        // immutable

	head, tail     uint16              // slots + 1; 0: empty
	starts         [maxAttempts]uint16 // the first of those sent i+1 times; 0: none
	count          int
	last           int64         // highest number sent
	now            time.Duration // the latest moment seen
	letterAt       time.Duration // earliest time for the next dead letter
	lettersSkipped uint64        // dead letters over the rate limit (B58)
	ended          bool
}

func newWindow(t *unackedTable) *window {
	t.windows++
	return &window{unacked: t, salt: t.windows * 0x9e3779b97f4a7c15}
}

// key salts an id's hash, because a session's windows share one table and may
// hold the same event.
func (w *window) key(id uint64) uint64 { return id ^ w.salt }

// overdue is an event that was not acknowledged in time.
type overdue struct {
	number int64
	// If dead is set, the event is dead-lettered after attempt deliveries.
	// Otherwise it is redelivered with this attempt number.
	dead    bool
	attempt int
	sentAt  time.Duration // time of the last delivery, up to dueTick late
}

// sent records a delivery. Numbers ascend from 1. id is a hash of the event's
// id, and must be seeded because publishers choose ids. After errWindowFull,
// delivery must wait for an acknowledgement.
func (w *window) sent(number int64, id uint64, now time.Duration) error {
	switch {
	case w.ended:
		return errWindowEnded
	case number <= w.last:
		return errWindowOrder
	case w.unacked.full():
		return errWindowFull
	}
	w.now = max(w.now, now)
	slot := w.unacked.take(unacked{number: number, key: w.key(id), due: w.dueAfter(1), prev: w.tail})
	if w.tail == 0 {
		w.head = slot
	} else {
		w.unacked.at(w.tail).next = slot
	}
	if w.starts[0] == 0 {
		w.starts[0] = slot
	}
	w.tail, w.last = slot, number
	w.count++
	return nil
}

// ack removes the event with this id hash and number (0 for the oldest), and
// reports whether it existed. Late, repeated and unknown acknowledgements
// change nothing (B59). Callers also use it to remove expired events (B61).
func (w *window) ack(id uint64, number int64) bool {
	slot := w.find(id, number)
	if slot == 0 {
		return false
	}
	w.remove(slot)
	return true
}

// reject is like ack for event.rejected, which is final (B58). made reports
// whether o should become a dead letter; otherwise it is only counted.
func (w *window) reject(id uint64, number int64, now time.Duration) (o overdue, found, made bool) {
	w.now = max(w.now, now)
	slot := w.find(id, number)
	if slot == 0 {
		return overdue{}, false, false
	}
	o = w.deadLetter(slot)
	w.remove(slot)
	return o, true, w.letter()
}

// due appends overdue events to list in order, up to its capacity; the rest
// stay due. They count as redelivered, so call it only when they can be sent.
// It returns at most one dead letter per second and counts the others in
// lettersSkipped.
func (w *window) due(now time.Duration, list []overdue) []overdue {
	w.now = max(w.now, now)
	tick := uint32(w.now / dueTick)
	for n := w.unacked.plan.attempts; n >= 1; n-- {
		for slot := w.starts[n-1]; slot != 0 && w.unacked.at(slot).due <= tick; slot = w.starts[n-1] {
			if len(list) == cap(list) {
				return list
			}
			if n < w.unacked.plan.attempts {
				list = append(list, w.again(slot, n+1))
				continue
			}
			o := w.deadLetter(slot)
			w.remove(slot)
			if w.letter() {
				list = append(list, o)
			}
		}
	}
	return list
}

// next returns the earliest deadline, if any.
func (w *window) next() (at time.Duration, ok bool) {
	for _, slot := range w.starts[:w.unacked.plan.attempts] {
		if slot == 0 {
			continue
		}
		if due := time.Duration(w.unacked.at(slot).due) * dueTick; !ok || due < at {
			at, ok = due, true
		}
	}
	return at, ok
}

// end empties the window for good. It takes linear time: about 20 us for 1,000
// events.
func (w *window) end() {
	for slot := w.head; slot != 0; {
		next := w.unacked.at(slot).next
		w.unacked.put(slot)
		slot = next
	}
	w.head = 0
	w.tail = 0
	w.count = 0
	w.ended = true
	w.starts = [maxAttempts]uint16{}
}

// find returns the slot of an event; 0 is none.
func (w *window) find(id uint64, number int64) uint16 {
	if w.count == 0 {
		return 0
	}
	return w.unacked.find(w.key(id), number)
}

// again moves the head of a run to the end of the run for attempt n. Its place
// in the list does not change (AEPWS-6).
func (w *window) again(slot uint16, n int) overdue {
	w.advanceRun(slot)
	e := w.unacked.at(slot)
	e.due = w.dueAfter(n)
	if w.starts[n-1] == 0 {
		w.starts[n-1] = slot
	}
	return overdue{number: e.number, attempt: n, sentAt: w.now}
}

func (w *window) remove(slot uint16) {
	w.advanceRun(slot)
	e := w.unacked.at(slot)
	if e.prev == 0 {
		w.head = e.next
	} else {
		w.unacked.at(e.prev).next = e.next
	}
	if e.next == 0 {
		w.tail = e.prev
	} else {
		w.unacked.at(e.next).prev = e.prev
	}
	w.count--
	w.unacked.put(slot)
}

// advanceRun moves a run's head past slot, if slot is a head. The run becomes
// empty if the next slot heads another run.
func (w *window) advanceRun(slot uint16) {
	next, first := w.unacked.at(slot).next, -1
	for i, start := range w.starts[:w.unacked.plan.attempts] {
		switch start {
		case 0:
		case slot:
			first = i
		case next:
			next = 0
		}
	}
	if first >= 0 {
		w.starts[first] = next
	}
}

// attempt returns how often an event was sent, by finding the run that contains
// it.
func (w *window) attempt(slot uint16) int {
	number := w.unacked.at(slot).number
	from := int64(0)
	n := 0
	for i, start := range w.starts[:w.unacked.plan.attempts] {
		if start == 0 {
			continue
		}
		if begin := w.unacked.at(start).number; begin <= number && begin > from {
			from, n = begin, i+1
		}
	}
	return n
}

// dueAfter returns the deadline of attempt n if it is sent now.
func (w *window) dueAfter(n int) uint32 {
	return ticksUp(w.now) + w.unacked.plan.delays[n]
}

func (w *window) deadLetter(slot uint16) overdue {
	e, n := w.unacked.at(slot), w.attempt(slot)
	sent := time.Duration(e.due-w.unacked.plan.delays[n]) * dueTick
	return overdue{number: e.number, dead: true, attempt: n, sentAt: min(sent, w.now)}
}

// letter reports whether a dead letter may be made now (B58), and counts the
// others.
func (w *window) letter() bool {
	if w.now < w.letterAt {
		w.lettersSkipped++
		return false
	}
	w.letterAt = w.now + letterEvery
	return true
}
