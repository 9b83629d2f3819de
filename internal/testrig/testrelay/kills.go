package testrelay

import (
	"os"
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
