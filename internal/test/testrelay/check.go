package testrelay

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/faults"
	"github.com/sluice-relay/sluice/internal/test/poll"
)

// timeout bounds waits that only run out when a test fails.
const timeout = time.Minute

// Await polls until done returns true. It fails the test after a minute.
func Await(tb testing.TB, what string, done func() bool) {
	tb.Helper()
	poll.Until(tb, what, done)
}

// CheckLog fails the test if the relay has logged an error.
func CheckLog(tb testing.TB, p *faults.Process) {
	tb.Helper()
	if lines := p.Problems(); len(lines) > 0 {
		tb.Fatalf("log of the relay: %s", strings.Join(lines, "\n"))
	}
}

// Readiness returns the status and body of the relay's /readyz.
func Readiness(tb testing.TB, p *faults.Process) (int, string) {
	tb.Helper()
	r, err := faults.Get(p.Admin, "/readyz", timeout)
	must(tb, err)
	return r.Status, string(r.Body)
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
