package usage

import (
	"maps"
	"slices"
	"sync"
)

// Book has the totals of one fleet.
type Book struct {
	mu sync.Mutex
	// Guarded by mu.
	first   Day // earlier days are not kept
	days    map[Day]*day
	current *day // the one with an open sheet, or nil
	unsaved map[Day]struct{}
	damaged map[Day]struct{} // their items were unreadable at the last load
	since   int64            // in Unix milliseconds; see Books.since
}

// day has a sheet in one form or in both.
type day struct {
	written Stamp
	packed  []byte // immutable; nil if the open sheet has changed
	open    *openSheet
}

func (d *day) pack() []byte {
	if d.packed == nil {
		d.open.written = d.written
		d.packed = slices.Clone(d.open.pack()) // without spare capacity
	}
	return d.packed
}

// Add makes the changes that one event causes, except on days that have counted it. It
// reuses the slice.
func (b *Book) Add(at Stamp, changes []Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	changes = slices.DeleteFunc(changes, func(e Entry) bool {
		d := b.days[e.Day]
		return e.Day < b.first || d != nil && d.written.covers(at)
	})
	for _, e := range changes {
		d := b.openLocked(e.Day)
		d.open.add(e.Names, e.Amounts)
		d.written = Stamp{at.Batch, at.Index, max(at.Millis, d.written.Millis)}
		d.packed = nil
		if at.Batch != 0 {
			b.unsaved[e.Day] = struct{}{}
		}
	}
}

func (b *Book) openLocked(date Day) *day {
	d := b.days[date]
	if d == nil {
		d = new(day)
		b.days[date] = d
	}
	if d == b.current {
		return d
	}
	if b.current != nil {
		b.current.pack()
		b.current.open = nil
	}
	s, _ := unpack(d.packed) // it was checked when it was loaded
	d.open = open(s)
	b.current = d
	return d
}

// Each visits the totals of the days from one to another, the latest day first. It holds
// no lock meanwhile.
func (b *Book) Each(from, to Day, visit func(Total)) {
	b.mu.Lock()
	packed := map[Day][]byte{}
	for date, d := range b.days {
		if from <= date && date <= to {
			packed[date] = d.pack()
		}
	}
	b.mu.Unlock()
	for _, date := range slices.Backward(slices.Sorted(maps.Keys(packed))) {
		s, _ := unpack(packed[date]) // as above
		for _, l := range s.lines {
			if l.Amounts != (Amounts{}) {
				visit(Total{date, WholeDay, s.namesOf(l.key), l.Amounts})
			}
		}
	}
}

// expire removes the days before first, and reports whether the checkpoint must lose some.
func (b *Book) expire(first Day) (due bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.first = first
	for date, d := range b.days {
		if date >= first {
			continue
		}
		delete(b.days, date)
		if d == b.current {
			b.current = nil
		}
		if d.written.Batch != 0 {
			b.unsaved[date] = struct{}{}
			due = true
		}
	}
	return due
}

func (b *Book) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.days, b.unsaved, b.damaged = map[Day]*day{}, map[Day]struct{}{}, map[Day]struct{}{}
	b.current, b.since = nil, 0
}
