package testrelay

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// timeout bounds waits that only run out when a test fails.
const timeout = time.Minute

// CheckLog fails the test if the relay has logged an error.
func CheckLog(tb testing.TB, p *process.Relay) {
	tb.Helper()
	if lines := p.Problems(); len(lines) > 0 {
		tb.Fatalf("log of the relay: %s", strings.Join(lines, "\n"))
	}
}

// Readiness returns the status and body of the relay's /readyz.
func Readiness(tb testing.TB, p *process.Relay) (int, string) {
	tb.Helper()
	r, err := relaytest.Get(p.Admin, "/readyz", timeout)
	must(tb, err)
	return r.Status, string(r.Body)
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
