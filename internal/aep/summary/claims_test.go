package summary

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Covers R1641.
func TestClaimedSummariesGoLast(t *testing.T) {
	r := newTableRig(t)
	r.SetClaimed("claimed asker", true) // before it has a summary
	for _, s := range [][2]string{
		{"claimed asker", "attention.requested"},
		{"claimed", "session.started"},
		{"asker", "attention.requested"},
		{"released", "session.started"},
		{"ended", "session.ended"},
	} {
		r.write(inSession(s[0], eventText(0, s[1], "")))
	}
	for _, name := range []string{"claimed", "released", "ended"} {
		r.SetClaimed(name, true)
	}
	r.SetClaimed("released", false)
	visited := 0
	r.Each(new(aep.Filter), false, func(LastWrite) { visited++ })
	var order []string
	for m := r.people.oldest(); m != nil; m = r.people.oldest() {
		order = append(order, m.name)
		r.Delete(m.name, Place{})
	}
	if want := []string{"released", "ended", "asker", "claimed", "claimed asker"}; !slices.Equal(order, want) || visited != len(want) {
		t.Errorf("%d are visited, and they go in the order %q", visited, order)
	}
}

// Covers R1641.
func TestClaimedSessionKeepsOrRegainsItsRow(t *testing.T) {
	t.Parallel()
	for _, typ := range []string{"session.started", "attention.requested"} {
		r := newTableRig(t)
		r.set.SetHistoryBytes(1 << 30)
		r.SetClaimed("0", true)
		for i := range maxRows + 2 {
			r.write(inSession(fmt.Sprint(i), eventText(0, typ, "")))
		}
		f := func(with, without string) {
			t.Helper()
			names := r.RowNames()
			if _, ok := r.Row(without); ok || len(names) != maxRows || !slices.Contains(names, with) {
				t.Errorf("%s: want a row for %s and none for %s, among %d", typ, with, without, len(names))
			}
		}
		f("0", "1")
		r.SetClaimed("1", true)
		f("1", "3")
	}
}
