package usage

import (
	"maps"
	"slices"
	"sync"
)

// FleetTotals has the totals of one fleet.
type FleetTotals struct {
	mu sync.Mutex
	// Guarded by mu.
	first    Day // earlier days are not kept
	days     map[Day]*day
	receipts receipts
	since    int64            // in Unix milliseconds; see NodeTotals.since
	damaged  map[Day]struct{} // they lack events that the log may still have
	size     size
	resized  bool // size is out of date

	// Guarded by mu. How the checkpoint differs; see storage.go.
	unsaved map[Day]struct{}
	stored  map[Day]*storedDay

	// Guarded by mu. How the bucket differs; see bucket.go.
	inBucket map[Day]dayMeta
	recent   recentUpdates
}

// Add makes the change that one event causes, except on days that have counted it.
func (b *FleetTotals) Add(at TimedPlace, change *Change) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var room [2]update
	updates := room[:0]
	for _, m := range change.Moves {
		if b.days[m.Day] != nil {
			to := m.To.kept()
			updates = append(updates, update{at: at, date: m.Day, names: m.Names, amounts: m.Amounts, to: &to})
		}
	}
	if spent := &change.Spent; DayOf(at.Millis) >= b.first {
		p := update{at: at, date: DayOf(at.Millis), names: spent.Names, slot: slotOf(spent.Millis, at.Millis)}
		p.amounts = b.receipts.correct(at, spent)
		// Even if its receipt has left nothing, the day must get the event's timed place. A receipt
		// corrects an event only once, and the log may be read again.
		if spent.Amounts != (Amounts{}) {
			updates = append(updates, p)
		}
	}
	// The first posting gives its day the event's timed place, so all are judged before any is applied.
	updates = slices.DeleteFunc(updates, func(p update) bool {
		d := b.days[p.date]
		return d != nil && d.written.covers(at)
	})
	for i := range updates {
		b.applyLocked(&updates[i])
	}
}

func (b *FleetTotals) applyLocked(p *update) {
	d := b.days[p.date]
	if d == nil {
		d = new(day)
		b.days[p.date] = d
	}
	d.apply(p)
	p.at = d.written // whose time never goes back, so that it compares with another copy's
	b.recent.add(p)
	b.changedLocked(p.date, d)
}

// changedLocked follows any change to a day, and its removal.
func (b *FleetTotals) changedLocked(date Day, d *day) {
	b.resized = true
	if d.written.Batch != 0 { // it is 0 without a history
		b.unsaved[date] = struct{}{}
	}
}

// Each visits the totals of what happened from one UTC day to another, roughly the latest
// first. One time and names may come several times. It holds no lock meanwhile.
func (b *FleetTotals) Each(from, to Day, visit func(Total)) {
	b.packPages()
	b.mu.Lock()
	from = max(from, b.first)
	days := map[Day]*day{}
	for date, d := range b.days {
		if from <= date && date-maxLateDays <= to {
			days[date] = d.packed()
		}
	}
	b.mu.Unlock()
	for _, date := range slices.Backward(slices.Sorted(maps.Keys(days))) {
		days[date].each(func(names Names, c cell) {
			t := c.slot.total(date)
			if from <= t.Day && t.Day <= to && c.Amounts != (Amounts{}) {
				t.Names, t.Amounts = names, c.Amounts
				visit(t)
			}
		})
	}
}

// packPages packs the pages that have changed, and lets Add in between them. Without a
// history, Add runs on a loop, which must not wait while a large day is packed.
func (b *FleetTotals) packPages() {
	for range fullBounds.lines / pageLines { // events may change pages as fast as they are packed
		if !b.packPage() {
			return
		}
	}
}

func (b *FleetTotals) packPage() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, d := range b.days {
		if d.open != nil && d.packPage() {
			b.resized = true
			return true
		}
	}
	return false
}

// expire removes the days before first, and the receipts from before a time. It reports
// whether the checkpoint must lose something.
func (b *FleetTotals) expire(first Day, receiptsMillis int64) (due bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.first = first
	for date, d := range b.days {
		if date < first {
			delete(b.days, date)
			b.changedLocked(date, d)
			due = due || d.written.Batch != 0
		}
	}
	return b.receipts.expire(receiptsMillis) || due
}

func (b *FleetTotals) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.days = map[Day]*day{}
	b.receipts = receipts{since: b.receipts.since}
	b.since = 0
	b.damaged = map[Day]struct{}{}
	b.resized = true
	b.unsaved = map[Day]struct{}{}
	b.stored = map[Day]*storedDay{}
	b.inBucket = map[Day]dayMeta{}
	b.recent = recentUpdates{isKept: b.recent.isKept}
}
