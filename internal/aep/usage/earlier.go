package usage

// HasUpTo reports whether the book has totals of events that were stored up to a time in Unix
// milliseconds. On that time's own day, it can tell only while no later event has counted.
func (b *FleetTotals) HasUpTo(millis int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for date, d := range b.days {
		if date < DayOf(millis) || (date == DayOf(millis) && d.written.Millis <= millis) {
			return true
		}
	}
	return false
}
