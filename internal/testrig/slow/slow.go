package slow

import (
	"os"
	"runtime/debug"
	"slices"
	"testing"
)

// variable turns the slow tests on if it is not empty.
const variable = "SLUICE_SLOW"

// Race reports whether the test binary has the race detector. It slows tests
// down many times, and its own memory makes bounds on memory meaningless.
var Race = func() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}()

// On reports whether the slow tests run.
func On() bool { return os.Getenv(variable) != "" }

// Only skips the test unless the slow tests run.
func Only(tb testing.TB) {
	tb.Helper()
	if !On() {
		tb.Skipf("slow: set %s=1, or run make test-slow", variable)
	}
}

// Size returns full when the slow tests run without the race detector, and
// quick otherwise.
func Size[T any](quick, full T) T {
	if On() && !Race {
		return full
	}
	return quick
}
