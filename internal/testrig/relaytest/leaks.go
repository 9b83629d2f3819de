package relaytest

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// leakTimeout is how long goroutines may take to end after the tests.
const leakTimeout = 30 * time.Second

// RunLeakFree runs a package's tests and returns the exit code for TestMain. It
// also fails if a remaining goroutine's stack contains one of the marks.
func RunLeakFree(m *testing.M, marks ...string) int {
	code := m.Run()
	if code != 0 {
		return code
	}
	if left := leaked(leakTimeout, marks); left != "" {
		fmt.Fprintf(os.Stderr, "goroutines left:\n%s\n", left)
		return 1
	}
	return 0
}

// leaked returns the stacks of goroutines with a mark, if any are left after
// timeout.
func leaked(timeout time.Duration, marks []string) string {
	var left []string
	buf := make([]byte, 4<<20)
	poll.Within(timeout, func() bool {
		left = nil
		for g := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
			if slices.ContainsFunc(marks, func(mark string) bool { return strings.Contains(g, mark) }) {
				left = append(left, g)
			}
		}
		return len(left) == 0
	})
	return strings.Join(left, "\n\n")
}
