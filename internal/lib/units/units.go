package units

import (
	"errors"
	"math/big"
	"strconv"
	"strings"
	"time"
)

// Errors of the parsers.
var (
	ErrDuration = errors.New("not a duration such as 500ms, 90s, 10m, 2h or 7d")
	ErrSize     = errors.New("not a size such as 4096, 64KiB, 10MB or 1GiB")
	ErrRange    = errors.New("out of range")
)

const (
	day    = 24 * time.Hour
	digits = "0123456789"
)

// sizes maps each size suffix, in lower case, to bytes.
var sizes = map[string]int64{
	"": 1, "b": 1,
	"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
	"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40, // as in Kubernetes
}

// ParseDuration reads what [time.ParseDuration] reads, without a sign, and also
// days: 7d, 1d12h. An integer without a unit is multiplied by bare. If bare is
// 0, every value except 0 needs a unit.
func ParseDuration(s string, bare time.Duration) (time.Duration, error) {
	number, rest := cutNumber(s)
	if rest == "" && bare > 0 && !strings.Contains(number, ".") {
		n, err := scale(number, int64(bare), ErrDuration)
		return time.Duration(n), err
	}
	var days int64
	if after, ok := strings.CutPrefix(rest, "d"); ok {
		var err error
		if days, err = scale(number, int64(day), ErrDuration); err != nil || after == "" {
			return time.Duration(days), err
		}
		s = after
	}
	d, err := time.ParseDuration(s)
	if err != nil || strings.ContainsAny(s, "+-") {
		return 0, ErrDuration
	}
	d += time.Duration(days)
	if d < 0 {
		return 0, ErrRange
	}
	return d, nil
}

// ParseSize reads a number of bytes with an optional unit, in any case: B, kB
// to TB (powers of 1000) or KiB to TiB (powers of 1024). A fraction such as
// 1.5GiB is rounded up to whole bytes.
func ParseSize(s string) (int64, error) {
	number, suffix := cutNumber(s)
	unit, known := sizes[strings.ToLower(strings.TrimPrefix(suffix, " "))]
	if !known || suffix == " " || (unit == 1 && strings.Contains(number, ".")) {
		return 0, ErrSize
	}
	return scale(number, unit, ErrSize)
}

// cutNumber splits s after its leading digits and points.
func cutNumber(s string) (number, rest string) {
	rest = strings.TrimLeft(s, digits+".")
	return s[:len(s)-len(rest)], rest
}

// scale multiplies a decimal number by unit, or returns malformed. It rounds
// up, because 0 often means "no limit".
func scale(number string, unit int64, malformed error) (int64, error) {
	r, ok := new(big.Rat).SetString(number)
	if !ok {
		return 0, malformed
	}
	r.Mul(r, big.NewRat(unit, 1))
	n := new(big.Int).Quo(r.Num(), r.Denom())
	if !r.IsInt() {
		n.Add(n, big.NewInt(1))
	}
	if !n.IsInt64() {
		return 0, ErrRange
	}
	return n.Int64(), nil
}

// FormatDuration writes d in the largest unit that divides it: 90s, 10m, 7d.
func FormatDuration(d time.Duration) string {
	for i, unit := range []time.Duration{day, time.Hour, time.Minute, time.Second} {
		if d > 0 && d%unit == 0 {
			return strconv.FormatInt(int64(d/unit), 10) + "dhms"[i:i+1]
		}
	}
	return d.String()
}

// FormatSize writes n in the largest binary unit that divides it, or as a bare
// number: 16MiB, 1000.
func FormatSize(n int64) string {
	suffix := ""
	for _, next := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if n == 0 || n%1024 != 0 {
			break
		}
		n, suffix = n/1024, next
	}
	return strconv.FormatInt(n, 10) + suffix
}

// RoundSize writes n for display, rounded to one decimal of the largest decimal
// unit: 999 B, 9.1 kB.
func RoundSize(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10) + " B"
	}
	f, unit := float64(n)/1000, 0
	for f >= 1000 && unit < len("kMGTPE")-1 {
		f, unit = f/1000, unit+1
	}
	return strconv.FormatFloat(f, 'f', 1, 64) + " " + "kMGTPE"[unit:unit+1] + "B"
}

// Count writes n and a noun whose plural ends in s: 1 line, 2 lines.
func Count[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.FormatInt(int64(n), 10) + " " + noun
}
