package units

import "time"

// Ages says how [ParseTime] reads an age. With the zero value, an age needs a
// unit and is exact.
type Ages struct {
	Bare      time.Duration // the unit of an integer without one
	RoundDown time.Duration // the resulting time is a multiple of this
}

// ParseTime reads an RFC 3339 time, or an age: a duration before now, as
// [ParseDuration] reads it. It returns the zero time and false for anything else.
func ParseTime(s string, now time.Time, ages Ages) (t time.Time, ok bool) {
	age, err := ParseDuration(s, ages.Bare)
	if err != nil {
		t, err = time.Parse(time.RFC3339, s)
		return t, err == nil
	}
	t = now.Add(-age)
	if ages.RoundDown > 0 {
		t = t.Truncate(ages.RoundDown)
	}
	return t, true
}
