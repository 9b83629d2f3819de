package aepws

import "github.com/sluice-relay/sluice/codec/rawjson"

import "time"

// parseTime parses an RFC 3339 time with a zone (B21) and returns it in UTC. As
// section 5.6 allows, it accepts any number of fraction digits, lower-case t
// and z, and second 60. It does not allocate, whereas time.Parse does for most
// zones.
func parseTime(p []byte) (t time.Time, ok bool) {
	const date = "0000-00-00T00:00:00"
	if len(p) < len(date)+1 {
		return t, false
	}
	for i := range date {
		c := p[i]
		switch want := date[i]; {
		case want == '0' && !rawjson.IsDigit(c), want == 'T' && c|0x20 != 't',
			(want == '-' || want == ':') && c != want:
			return t, false
		}
	}
	year := number(p[0:2])*100 + number(p[2:4])
	month, day := time.Month(number(p[5:7])), number(p[8:10])
	hour := number(p[11:13])
	minute := number(p[14:16])
	second := number(p[17:19])
	if month < 1 || month > 12 || day < 1 || day > daysIn(month, year) ||
		hour > 23 || minute > 59 || second > 60 {
		return t, false
	}
	nanos, rest, ok := fraction(p[len(date):])
	if !ok {
		return t, false
	}
	offset, ok := zone(rest)
	if !ok {
		return t, false
	}
	return time.Date(year, month, day, hour, minute, second, nanos, time.UTC).Add(-offset), true
}

// number reads two digits.
func number(p []byte) int { return int(p[0]-'0')*10 + int(p[1]-'0') }

// fraction reads the optional fraction of a second, and cuts it to nanoseconds.
func fraction(p []byte) (nanos int, rest []byte, ok bool) {
	if p[0] != '.' {
		return 0, p, true
	}
	end := rawjson.DigitsEnd(p, 1)
	for i := 1; i < 10; i++ {
		nanos *= 10
		if i < end {
			nanos += int(p[i] - '0')
		}
	}
	return nanos, p[end:], end > 1
}

// zone reads Z or an offset of hours and minutes.
func zone(p []byte) (offset time.Duration, ok bool) {
	if len(p) == 1 {
		return 0, p[0]|0x20 == 'z'
	}
	if len(p) != len("+00:00") {
		return 0, false
	}
	hasSign := p[0] == '+' || p[0] == '-'
	hasDigits := rawjson.IsDigit(p[1]) && rawjson.IsDigit(p[2]) && rawjson.IsDigit(p[4]) && rawjson.IsDigit(p[5])
	if !hasSign || p[3] != ':' || !hasDigits {
		return 0, false
	}
	hours, minutes := number(p[1:3]), number(p[4:6])
	offset = time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute
	if p[0] == '-' {
		offset = -offset
	}
	return offset, hours <= 23 && minutes <= 59
}

func daysIn(month time.Month, year int) int {
	switch month {
	case time.April, time.June, time.September, time.November:
		return 30
	case time.February:
		if year%4 == 0 && (year%100 != 0 || year%400 == 0) {
			return 29
		}
		return 28
	}
	return 31
}
