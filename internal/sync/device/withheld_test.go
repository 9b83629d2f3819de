package device

import "testing"

// Compaction drops b's edit for a later one that b defers.
// Covers D41.
func TestCompactedEventIsNotWithheld(t *testing.T) {
	w, _, b := poisoned(t, year)
	put(t, b, "x", "of b")
	l := b.newLink(relayOf(t, b), true, nil)
	if err := l.push(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.restored() // compacts
	if again, err := l.drain(t.Context()); again != 0 || err != nil {
		t.Errorf("%d events count as lost, %v", again, err)
	}
}
