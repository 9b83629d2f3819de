package usage

// HasUpTo reports whether the fleet's totals include events that were stored at or before a
// time in Unix milliseconds. A day records only the time of its latest event. So for the day
// that contains millis, the answer is yes only if all of its events are that old.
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
