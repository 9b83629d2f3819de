package device

import "testing"

// Compaction hides the version that b holds from the device that repairs.
func TestD23RepairRetractsCompactedVersions(t *testing.T) {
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
func TestD23SecondRepairKeepsLaterEdits(t *testing.T) {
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
