package testrelay

import (
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
)

// killsVariable sets how often tests kill: see `make kills`.
const killsVariable = "SLUICE_KILLS"

// Kills returns the number of kills for a test: SLUICE_KILLS if set, else few.
func Kills(tb testing.TB, few int) int {
	tb.Helper()
	text := os.Getenv(killsVariable)
	if text == "" {
		return few
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		tb.Fatalf("%s is %q", killsVariable, text)
	}
	return n
}

// Race reports whether the test binary has the race detector. It slows SQLite
// down about 50 times, and its own memory makes bounds on memory meaningless.
var Race = func() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}()

// Scale returns full, or less under -short and with the race detector.
func Scale[T any](full, less T) T {
	if testing.Short() || Race {
		return less
	}
	return full
}
