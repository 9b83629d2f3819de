package faults

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// F26: with default settings, a young state that is wiped or restored repeats no
// number, and its consumers are told that they may have missed frames.
func TestYoungStateLost(t *testing.T) {
	const unset = ""
	for _, tc := range []struct {
		name    string
		floor   string // of the state that is lost
		restore bool
	}{
		{"wiped", unset, false},
		{"restored", unset, true},
		{"counted from 1, wiped", "auto", false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir, backup := t.TempDir(), t.TempDir()
			history := newLedger()
			publishSome(t, history, dir, tc.floor, 1)
			copyState(t, dir, backup)
			_, cursor, _ := publishSome(t, history, dir, tc.floor, 2)
			testrelay.RemoveDatabase(t, database(dir))
			if tc.restore {
				copyState(t, backup, dir)
			}
			first, _, got := publishSome(t, history, dir, unset, 5, cursor)
			history.run(t, "cursor of the lost state", got[0].end(t), true, first)
		})
	}
}

// F20: cursor 0 has missed nothing in the first run, wherever the numbers start.
func TestCursorZeroOnANewRelay(t *testing.T) {
	dir, history := t.TempDir(), newLedger()
	for _, restarted := range []bool{false, true} {
		first, _, got := publishSome(t, history, dir, "", 2, 0)
		history.run(t, "cursor 0", got[0].end(t), restarted, first)
	}
}
