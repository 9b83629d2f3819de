package auth

import (
	"strconv"
	"sync/atomic"
	"testing"
	"time"
)

var requestIDs atomic.Int64

// admitEvents offers a new request of n events, each of one byte, and returns its wait.
func admitEvents(g *Grant, n, ordinary int, now time.Time) time.Duration {
	p := Publication{Events: n, Ordinary: ordinary, Bytes: ordinary}
	p.ID = strconv.FormatInt(requestIDs.Add(1), 10)
	return g.auth.Admit(g, &p, now).RetryAfter
}

// Covers R3954.
func TestAReloadNeverLengthensADebt(t *testing.T) {
	for _, key := range []string{"events_per_second", "[fleet.blue]\nevents_per_second", "[fleet_defaults]\nbytes_per_second"} {
		a, now := New(), time.Now()
		a.CountFleet("blue")
		f := func(limit string, want time.Duration) {
			t.Helper()
			if limit != "" {
				limit = key + " = " + limit
			}
			loadAccess(t, a, wallGrant+"fleet = 'blue'\n"+limit)
			if got := admitEvents(grantInURL(t, a, "s3cret"), 4000, 4000, now); got != want {
				t.Errorf("%q: wait %v, want %v", limit, got, want)
			}
		}
		f("10", 0)
		f("10", 400*time.Second)
		f("100", 40*time.Second)
		f("1", 40*time.Second)
		f("", 0)
		f("10", 0)
	}
}
