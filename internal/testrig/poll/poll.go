package poll

import (
	"testing"
	"time"
)

// Patience is the limit of a wait that only runs out when a test fails.
const Patience = time.Minute

// The pause between two tries is a tenth of the time waited so far, within
// these bounds. Short waits end promptly, and long ones cost little CPU.
const (
	shortestPause = time.Millisecond
	longestPause  = 20 * time.Millisecond
)

// Until waits until done returns true. It ends the test after Patience.
func Until(tb testing.TB, what string, done func() bool) {
	tb.Helper()
	if !Check(tb, what, done) {
		tb.FailNow()
	}
}

// Check is like Until, but the test goes on after a failure. It reports whether
// done returned true.
func Check(tb testing.TB, what string, done func() bool) bool {
	tb.Helper()
	ok := Within(Patience, done)
	if !ok {
		tb.Errorf("%s: not within %v", what, Patience)
	}
	return ok
}

// NoError waits until try returns nil. After Patience, it ends the test with
// the last error.
func NoError(tb testing.TB, try func() error) {
	tb.Helper()
	var err error
	if !Within(Patience, func() bool { err = try(); return err == nil }) {
		tb.Fatalf("still after %v: %v", Patience, err)
	}
}

// Within reports whether done returns true before limit has passed. Use it
// when the limit is part of the assertion, or for a message of your own. The
// last try begins after the limit, so a stalled test does not fail early.
func Within(limit time.Duration, done func() bool) bool {
	for start := time.Now(); ; {
		waited := time.Since(start)
		if done() {
			return true
		}
		if waited >= limit {
			return false
		}
		time.Sleep(min(max(waited/10, shortestPause), longestPause))
	}
}
