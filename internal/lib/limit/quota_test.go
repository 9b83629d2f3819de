package limit

import (
	"errors"
	"net/netip"
	"testing"
	"time"
)

func TestQuotaRefillsPerAddress(t *testing.T) {
	start := time.Unix(1, 0)
	q := NewQuota(2, PerHour, "pushes", "SETTING", start)
	f := func(ask func(netip.Addr, time.Time) error, addr string, at time.Duration, want string) {
		t.Helper()
		got := ""
		if over, ok := errors.AsType[*QuotaError](ask(netip.MustParseAddr(addr), start.Add(at))); ok {
			got = over.RetryAfter()
		}
		if got != want {
			t.Errorf("Retry-After is %q, want %q", got, want)
		}
	}
	const a, b = "192.0.2.1", "192.0.2.2"
	f(q.Check, a, 0, "")
	f(q.Take, a, 0, "")
	f(q.Take, a, 0, "")
	f(q.Check, a, 0, "1800")
	f(q.Take, b, 0, "")
	f(q.Take, a, 30*time.Minute-1, "1")
	f(q.Take, a, 30*time.Minute, "")
	f(q.Take, a, 30*time.Minute, "1800")
	f(NewQuota(0, PerHour, "pushes", "SETTING", start).Take, a, 0, "")
}
