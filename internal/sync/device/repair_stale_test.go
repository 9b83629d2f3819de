package device

import "testing"

// Compaction hides the version that b holds from the device that repairs.
// Covers D23.
func TestRepairRetractsCompactedVersions(t *testing.T) {
	w := newTimed(t)
	a, skewA := w.device("a")
	b, skewB := w.device("b")
	skewA(year)
	skewB(year)
	put(t, a, "x", "draft")
	w.sendUnchecked(a)
	w.sendUnchecked(b)
	put(t, a, "x", "final")
	w.sendUnchecked(a)
	repair(t, w.restored(), 1)
	skewB(0)
	w.sync(b)
	has(t, b, "x", "final")
}

// a sends its retracted rows again, and compaction drops their replacements.
// Covers D23.
func TestSecondRepairKeepsLaterEdits(t *testing.T) {
	w, a, b := poisoned(t, year)
	repair(t, b, 3)
	put(t, b, "x", "later")
	w.sync(b)
	w.stop()
	w.wipe()
	w.start()
	w.sync(a)
	meanwhile := func() {
		w.restored() // compacts
		repair(t, a, 3)
	}
	w.onPurge.Store(&meanwhile)
	w.sync(b)
	w.healed("later", a, b)
}

// overtaken returns three devices after the last has repaired a row and edited
// it. The first two hold an older version from the future, as a row and as a
// deferred event. Compaction hid it from the repair.
func overtaken(t *testing.T) (w *timed, author, witness, repairer *Device) {
	w = newTimed(t)
	author, skewA := w.device("a")
	b, skewB := w.device("b")
	witness, _ = w.device("witness")
	skewA(year)
	skewB(year)
	put(t, author, "x", "oldest")
	w.sendUnchecked(author)
	w.sync(witness)
	put(t, b, "x", "middle")
	w.sendUnchecked(b)
	skewA(0)
	repairer = w.restored()
	repair(t, repairer, 1)
	put(t, repairer, "x", "newest")
	w.sync(repairer)
	return w, author, witness, repairer
}

// Covers D24a.
func TestSecondRepairKeepsTheNewestEdit(t *testing.T) {
	for i, name := range []string{"author", "witness", "first repairer", "nobody", "author after a wipe"} {
		t.Run(name, func(t *testing.T) {
			w, a, b, c := overtaken(t)
			if i == 4 {
				w.stop()
				w.wipe()
				w.start()
			}
			w.sync(a, b, c)
			if second := []*Device{a, b, c, nil, a}[i]; second != nil {
				if _, err := second.RepairClock(t.Context(), nil); err != nil {
					t.Fatal(err)
				}
			}
			for range 2 {
				w.sync(a, b, c, a, b, c)
				for _, d := range []*Device{a, b, c, w.restored()} {
					has(t, d, "x", "newest")
				}
				w.truth.advance(2 * year)
			}
		})
	}
}

// Covers D24a.
func TestEditAfterARepairIsRepaired(t *testing.T) {
	w, a, b, c := overtaken(t)
	w.sync(b, a)
	put(t, a, "x", "answer") // a's HLC is still ahead
	w.sync(a, b, c)
	repair(t, b, 1)
	w.sync(a, c)
	for _, d := range []*Device{a, b, c} {
		has(t, d, "x", "answer")
	}
}
