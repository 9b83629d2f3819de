package units

import (
	"testing"
	"time"
)

var (
	testNow      = time.Date(2026, 11, 30, 8, 0, 0, 750e6, time.UTC)
	wholeSeconds = Ages{Bare: time.Second, RoundDown: time.Second}
)

func TestParseTime(t *testing.T) {
	f := func(s string, ages Ages, want string) {
		t.Helper()
		got, ok := ParseTime(s, testNow, ages)
		if ok != (want != "") || ok && got.UTC().Format(time.RFC3339Nano) != want {
			t.Errorf("ParseTime(%q, %+v) = %v, %v; want %q", s, ages, got, ok, want)
		}
	}
	f("0", Ages{}, "2026-11-30T08:00:00.75Z")
	f("1d12h", Ages{}, "2026-11-28T20:00:00.75Z")
	f("90", Ages{}, "")
	f("90", Ages{Bare: time.Second}, "2026-11-30T07:58:30.75Z")
	f("90", wholeSeconds, "2026-11-30T07:58:30Z")
	f("800ms", wholeSeconds, "2026-11-30T07:59:59Z")
	for _, ages := range []Ages{{}, wholeSeconds} {
		f("2027-01-01T02:00:00.25+02:00", ages, "2027-01-01T00:00:00.25Z")
		for _, s := range []string{"", "all", "1.5", "-1s", "106752d", "2026-11-30", "2026-11-30T08:00:00 02:00"} {
			f(s, ages, "")
		}
	}
}

func FuzzParseTime(f *testing.F) {
	for _, s := range []string{"", "0", "90", "1d1.5h", "106751d", "-1s", "2026-11-30T08:00:00.25+02:00"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		exact, ok := ParseTime(s, testNow, Ages{})
		rounded, roundedOK := ParseTime(s, testNow, wholeSeconds)
		written, err := time.Parse(time.RFC3339, s)
		switch {
		case err == nil:
			if !ok || !roundedOK || !exact.Equal(written) || !rounded.Equal(written) {
				t.Errorf("the time %q became %v and %v", s, exact, rounded)
			}
		case ok:
			if exact.After(testNow) || !roundedOK || !rounded.Equal(exact.Truncate(time.Second)) {
				t.Errorf("the age %q became %v and %v", s, exact, rounded)
			}
		case !exact.IsZero():
			t.Errorf("%q was refused with %v", s, exact)
		}
	})
}
