package units

import (
	"errors"
	"math"
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	f := func(s string, bare, want time.Duration, wantErr error) {
		t.Helper()
		if got, err := ParseDuration(s, bare); got != want || !errors.Is(err, wantErr) {
			t.Errorf("ParseDuration(%q, %v) = %v, %v; want %v, %v", s, bare, got, err, want, wantErr)
		}
	}
	f("010", time.Second, 10*time.Second, nil)
	f("10", time.Millisecond, 10*time.Millisecond, nil)
	f("10m", time.Millisecond, 10*time.Minute, nil)
	f("7d", 0, 168*time.Hour, nil)
	f("1.5d", 0, 36*time.Hour, nil)
	f("1d12h", 0, 36*time.Hour, nil)
	f("0", 0, 0, nil)
	f("10", 0, 0, ErrDuration)
	for _, s := range []string{"", "d", ".d", "1.5", "-1s", "+1s", "1d-1h", "1d2", "1d1d", " 1s", "1e3", "1GiB"} {
		f(s, time.Second, 0, ErrDuration)
	}
	for _, s := range []string{"9223372037", "106752d", "106751d24h"} {
		f(s, time.Second, 0, ErrRange)
	}
}

func TestParseSize(t *testing.T) {
	f := func(s string, want int64, wantErr error) {
		t.Helper()
		if got, err := ParseSize(s); got != want || !errors.Is(err, wantErr) {
			t.Errorf("ParseSize(%q) = %v, %v; want %v, %v", s, got, err, want, wantErr)
		}
	}
	f("010", 10, nil)
	f("7B", 7, nil)
	f("10MB", 10_000_000, nil)
	f("64 kib", 64<<10, nil)
	f("512Mi", 512<<20, nil)
	f("1.5GiB", 3<<29, nil)
	f("0.0001kB", 1, nil)
	f("9223372036854775807", math.MaxInt64, nil)
	f("9223372036854775808", 0, ErrRange)
	f("8388608TiB", 0, ErrRange)
	for _, s := range []string{"", "GiB", "1.5", "1.2.3MB", "-1", "+1", "1 ", " 1", "10m", "1G", "1e3", "0x10", "1,000"} {
		f(s, 0, ErrSize)
	}
}

func TestFormatUsesTheLargestExactUnit(t *testing.T) {
	for d, want := range map[time.Duration]string{0: "0s", time.Millisecond: "1ms", 90 * time.Second: "90s", 7 * day: "7d"} {
		if got := FormatDuration(d); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	for n, want := range map[int64]string{0: "0", 1000: "1000", 1025 << 10: "1025KiB", 1 << 50: "1024TiB"} {
		if got := FormatSize(n); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func FuzzRoundTrip(f *testing.F) {
	for _, s := range []string{"0", "1500", "1d1.5h", "1.5GiB"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		d, _ := ParseDuration(s, time.Millisecond)
		if again, err := ParseDuration(FormatDuration(d), 0); again != d || err != nil {
			t.Errorf("%q: %v reads back as %v, %v", s, d, again, err)
		}
		n, _ := ParseSize(s)
		if again, err := ParseSize(FormatSize(n)); again != n || err != nil {
			t.Errorf("%q: %v reads back as %v, %v", s, n, again, err)
		}
	})
}

func TestRoundSize(t *testing.T) {
	for n, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1.0 kB", 9123: "9.1 kB", 1 << 30: "1.1 GB", 1<<63 - 1: "9.2 EB"} {
		if got := RoundSize(n); got != want {
			t.Errorf("%d bytes: got %s, want %s", n, got, want)
		}
	}
}
