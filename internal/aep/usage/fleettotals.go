package usage

import (
	"maps"
	"slices"
	"sync"
)

// FleetTotals holds one fleet's totals of tokens and cost, day by day.
type FleetTotals struct {
	mu sync.Mutex
	// Guarded by mu.
	first Day // earlier days are not kept
	days  map[Day]*day
	// what has been counted of each recent session
	receipts receipts
	since    int64            // in Unix milliseconds; see NodeTotals.since
	damaged  map[Day]struct{} // days that lack events, which recovery may still find in the history
	size     size
	resized  bool // the totals have changed since size was measured

	// Guarded by mu. The days that the next save must look at, and what the checkpoint has of
	// each day. See storage.go.
	unsaved map[Day]struct{}
	stored  map[Day]*storedDay

	// Guarded by mu. What the cluster's key-value bucket has of each day, and the updates that
	// it may still lack. See bucket.go.
	inBucket map[Day]dayMeta
	recent   recentUpdates
}

// Add applies the change that one event causes. at says where and when the event was stored. A
// day that has already counted the event is left alone, so the history can be replayed.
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
		// Update the day even if the event is a resend and nothing is left to add, so that the day
		// records the event as counted. The check for resends (receipts.correct) examines each stored
		// event only once, so a replay of the history would otherwise add the full amounts.
		if spent.Amounts != (Amounts{}) {
			updates = append(updates, p)
		}
	}
	// Applying one update marks the event as counted in that day, which would hide the event's
	// other updates to the same day. So first drop the updates to days that have already counted
	// the event, and only then apply the rest.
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
	// Remember the day's timestamp instead of the event's. It never decreases, so it can be
	// compared with that of another copy of the day.
	p.at = d.written
	b.recent.add(p)
	b.changedLocked(p.date, d)
}

// changedLocked must be called after a day has changed or been removed. It marks the measured
// size as out of date, and the day as unsaved.
func (b *FleetTotals) changedLocked(date Day, d *day) {
	b.resized = true
	if d.written.Batch != 0 { // it is 0 without a history
		b.unsaved[date] = struct{}{}
	}
}

// Each calls visit with the usage that happened in a range of UTC days, both ends included,
// roughly the latest first. The same time and names may be visited several times, so the caller
// must add them up. No lock is held during visit.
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

// packPages encodes the pages that have changed, and releases the lock after each one. On a
// relay without a history, Add runs on an event loop, which must not wait for the lock while a
// whole large day is encoded.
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

// expire removes the days before first, and the receipts that were last updated before
// receiptsMillis. It reports whether a save is due, to remove them from the checkpoint too.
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
