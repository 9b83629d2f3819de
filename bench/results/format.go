package results

import (
	"math"
	"strconv"
	"strings"
)

// scale is a unit and its size in base units.
type scale struct {
	factor float64
	unit   string
}

// Scales, largest first; the last is for everything below. Shared, immutable.
var (
	timeScales = []scale{{1e9, " s"}, {1e6, " ms"}, {1e3, " us"}, {1, " ns"}}
	byteScales = []scale{{1e9, " GB"}, {1e6, " MB"}, {1e3, " KB"}, {1, " B"}}
)

// scaled returns v with three digits in the largest scale that v reaches.
func scaled(v float64, scales []scale) string {
	for i, s := range scales {
		text := digits(v / s.factor)
		// 999.6 us reads "1000 us" when rounded: it belongs one scale up.
		if i > 0 && strings.TrimPrefix(text, "-") == "1000" {
			return digits(v/scales[i-1].factor) + scales[i-1].unit
		}
		if math.Abs(v) >= s.factor {
			return text + s.unit
		}
	}
	return digits(v) + scales[len(scales)-1].unit
}

// digits returns v with about three significant digits.
func digits(v float64) string {
	decimals := 2
	switch a := math.Abs(v); {
	case a >= 99.95:
		decimals = 0
	case a >= 9.995:
		decimals = 1
	case a > 0 && a < 0.00995:
		decimals = 4
	case a > 0 && a < 0.0995:
		decimals = 3
	}
	return strconv.FormatFloat(v, 'f', decimals, 64)
}

// Text formats a number with about three significant digits.
func (u Unit) Text(v float64) string {
	switch u {
	case Nanos:
		return whole(scaled(v, timeScales))
	case Bytes:
		return whole(scaled(v, byteScales))
	case Count:
		return count(v)
	case Share:
		return strconv.FormatFloat(100*v, 'f', 1, 64) + " %"
	case Factor:
		return digits(v) + "x"
	}
	return digits(v)
}

// Text formats the median, and the range if the rounds differ (RESULTS-1). It is empty without rounds.
func (s Series) Text(u Unit) string {
	if len(s) == 0 {
		return ""
	}
	low, high := s.Range()
	if u.Text(low) == u.Text(high) {
		return u.Text(low)
	}
	return u.Text(s.Median()) + " (" + u.Text(low) + " to " + u.Text(high) + ")"
}

// whole drops decimals that are all zero: "2.00 us" is "2 us".
func whole(text string) string {
	number, unit, _ := strings.Cut(text, " ")
	if integer, decimals, found := strings.Cut(number, "."); found && strings.Trim(decimals, "0") == "" {
		number = integer
	}
	if unit == "" {
		return number
	}
	return number + " " + unit
}

// count formats v with three significant digits and commas.
func count(v float64) string {
	if v < 1000 {
		return whole(digits(v))
	}
	unit := 1.0
	for v/unit >= 1000 {
		unit *= 10
	}
	text := strconv.FormatFloat(math.Round(v/unit)*unit, 'f', 0, 64)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
