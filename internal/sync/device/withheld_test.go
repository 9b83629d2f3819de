package device

import (
	"errors"
	"testing"
)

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

// A relay stores a repeated push only once, so only the damaged page can return
// the event. Clearing the record from before a wipe must not clear that page's.
// Covers D40.
func TestOwnEventDamagedBeforeAndAfterWipe(t *testing.T) {
	d, s, _ := scripted(t, Options{})
	put(t, d, "x", "1")
	row, err := d.Get(note("x"))
	if err != nil {
		t.Fatal(err)
	}
	own, err := d.seal(d.author(t).id, row)
	if err != nil {
		t.Fatal(err)
	}
	h := newScriptedLog(s, garble(string(own), "ciphertext"))
	wantMissing(t, d, 2) // listed as damaged and as withheld
	forgetRelay(t, d)
	if _, err := d.Sync(t.Context(), SyncOptions{}); !errors.Is(err, ErrMissing) {
		t.Fatalf("after the wipe: %v", err)
	}
	h.set(string(own))
	wantMissing(t, d, 0)
}
