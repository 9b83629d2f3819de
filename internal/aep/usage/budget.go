package usage

import (
	"math"
	"time"
)

// hourlyDays is how many days, today included, keep their usage broken down by hour. Usage belongs
// to the UTC day on which its event arrived. The number covers a month, plus a margin because the
// month's first day begins at a different hour in another time zone.
const hourlyDays = 35

// budget bounds the totals of all fleets together (R2315).
type budget struct {
	// extraCells limits what the breakdown by hour costs: the number of cells beyond the first of
	// each line. A line is one combination of names (person, project, model and so on), and a cell
	// is its usage in one hour. A cell takes about 15 bytes encoded, and openCellBytes while its
	// day is open for writing.
	extraCells int
	bytes      int64
}

var defaultBudget = budget{extraCells: 1 << 20, bytes: 256 << 20}

// noDay is later than any real day.
const noDay = Day(math.MaxInt32)

// size is how much of the memory budget one fleet's totals use, and which of their days could
// be made smaller.
type size struct {
	extraCells int
	bytes      int64
	memory     Memory

	// The oldest day that has hours, that has extra cells, and that exceeds smallBounds; or
	// noDay.
	withHours      Day
	withExtraCells Day
	withManyLines  Day
}

// Fit merges the hourly totals of old days into daily ones, and keeps all totals within their
// memory budget. Over the budget, the largest fleet gives up detail, on its oldest days first;
// sums stay exact. Fit is cheap if there is nothing to do, but may otherwise take a while, so
// never call it on an event loop.
func (s *NodeTotals) Fit(now time.Time) {
	fleets := s.all()
	for _, b := range fleets {
		b.closeEarlierDays()
		for date := b.measure().withHours; date <= DayOf(now.UnixMilli())-hourlyDays; date = b.measure().withHours {
			b.reduce(date, byDay)
		}
	}
	for s.reduceLargest(fleets) {
	}
}

// reduceLargest takes detail from one day of the largest fleet if the totals are over their
// budget, and reports whether it did.
func (s *NodeTotals) reduceLargest(fleets []*FleetTotals) bool {
	var all, mostCells, mostBytes size
	var hasMostCells, hasMostBytes *FleetTotals
	for _, b := range fleets {
		size := b.measure()
		all.extraCells += size.extraCells
		all.bytes += size.bytes
		if size.withExtraCells != noDay && size.extraCells > mostCells.extraCells {
			hasMostCells, mostCells = b, size
		}
		if size.withManyLines != noDay && size.bytes > mostBytes.bytes {
			hasMostBytes, mostBytes = b, size
		}
	}
	tooLarge := all.bytes > s.budget.bytes
	switch {
	case all.extraCells > s.budget.extraCells && hasMostCells != nil:
		hasMostCells.reduce(mostCells.withExtraCells, byDay)
	case tooLarge && hasMostBytes != nil:
		hasMostBytes.reduce(mostBytes.withManyLines, largestLines)
	default:
		return false
	}
	return true
}

func (b *FleetTotals) measure() size {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.resized {
		return b.size
	}
	s := size{withHours: noDay, withExtraCells: noDay, withManyLines: noDay}
	for date, d := range b.days {
		bytes := d.bytes()
		s.bytes += bytes
		s.memory.addDay(d)
		s.extraCells += d.extraCells
		if d.detail == byHour {
			s.withHours = min(s.withHours, date)
		}
		if d.detail == byHour && d.extraCells > 0 {
			s.withExtraCells = min(s.withExtraCells, date)
		}
		if d.detail != largestLines && d.exceedsSmallBounds() {
			s.withManyLines = min(s.withManyLines, date)
		}
	}
	b.size, b.resized = s, false
	return s
}

// exceedsSmallBounds reports whether a day would become smaller with only its largest lines.
func (d *day) exceedsSmallBounds() bool {
	const smallPageBytes = 96 << 10 // more than a page within smallBounds usually takes
	if len(d.pages) > smallBounds.lines/pageLines {
		return true
	}
	for _, data := range d.pages {
		if len(data) > smallPageBytes {
			return true
		}
	}
	return false
}

// reduce replaces a day's totals with a smaller copy that has less detail: no hours, and perhaps
// only the largest rows. It builds the copy without the lock. Only if an event changes the day
// meanwhile does it build the copy again, under the lock.
func (b *FleetTotals) reduce(date Day, to detail) {
	b.packPages()
	b.mu.Lock()
	d := b.days[date]
	if d == nil {
		b.mu.Unlock()
		return
	}
	before := d.packed()
	b.mu.Unlock()

	less := before.reduced(to)

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.days[date] != d { // another copy has replaced it, and will be measured again
		return
	}
	if d.dayMeta != before.dayMeta {
		less = d.packed().reduced(to)
	}
	b.days[date] = less
	b.changedLocked(date, less)
}

// settle follows a load. It frees the tables that merging has opened, and measures the days, so
// that Memory need not visit them all at each call until the next Fit.
func (b *FleetTotals) settle() {
	b.closeEarlierDays()
	b.measure()
}

// closeEarlierDays encodes each day that is open (decoded into a table for writing), except the
// latest day, and frees those tables. An earlier day is opened when its usage is reassigned, for
// example to another project or model, or when a clock is wrong.
func (b *FleetTotals) closeEarlierDays() {
	if !b.hasEarlierOpenDay() {
		return
	}
	b.packPages()
	b.mu.Lock()
	defer b.mu.Unlock()
	latest := b.latestLocked()
	for date, d := range b.days {
		if d.open != nil && date != latest {
			b.days[date] = d.packed()
		}
	}
}

func (b *FleetTotals) hasEarlierOpenDay() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.resized { // opening a day is a change
		return false
	}
	latest := b.latestLocked()
	for date, d := range b.days {
		if d.open != nil && date != latest {
			return true
		}
	}
	return false
}

func (b *FleetTotals) latestLocked() Day {
	latest := Day(math.MinInt32)
	for date := range b.days {
		latest = max(latest, date)
	}
	return latest
}
