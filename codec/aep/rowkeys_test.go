package aep

import (
	"slices"
	"testing"
)

func meetsEachSet(keys []uint64, sets [][]uint64) bool {
	for _, set := range sets {
		if !slices.ContainsFunc(set, func(key uint64) bool { return slices.Contains(keys, key) }) {
			return false
		}
	}
	return true
}

func TestKeysSelectRowsAsTheirFiltersDo(t *testing.T) {
	keys := Common("").AppendKeys(RowValues{"idle", "a", "p", "", "ann"}.AppendKeys(nil), "s")
	f := func(ofRows, ofEvents string, want bool) {
		t.Helper()
		rows, err := ParseRowFilter([]byte(ofRows))
		if err != nil {
			t.Fatal(err)
		}
		events, err := ParseFilter([]byte(ofEvents))
		if err != nil {
			t.Fatal(err)
		}
		if got := meetsEachSet(keys, rows.Candidates(events)); got != want {
			t.Errorf("%s and %s: got %t", ofRows, ofEvents, got)
		}
	}
	f(`{}`, `{}`, true)
	f(`{"state":["idle","ended"],"host":"","person":"ann"}`, `{"session":"s"}`, true)
	f(`{"agent":"a"}`, `{"session":"t"}`, false)
	f(`{"agent":"p"}`, `{}`, false)
	f(`{"agent":[]}`, `{}`, false)
	f(`{}`, `{"agent":"a"}`, false) // the row has it, but the events do not agree
}
