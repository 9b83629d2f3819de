package device

import "github.com/sluice-relay/sluice/internal/sync/device/devicestore"

// maxLostNamed is how many lost edits one sync names. With the line that counts the
// others, they fit on a terminal.
const maxLostNamed = 20

// warnIfOutdated warns of edits that a wrong clock lets lose against earlier
// ones (D22). The next sync may be too late for that: the clock can be right
// again by then. The edits are stored, so a failed read only costs the warning.
func (d *Device) warnIfOutdated(rows []devicestore.Row) {
	agreed, err := d.store.AgreedAt()
	if err == nil && agreed.Sub(d.o.Now()) > devicestore.MaxAhead && !d.warnedBehind.Swap(true) {
		d.o.Log.Warn("this machine's clock is behind its last sync, so its edits can lose against older ones; correct the clock")
	}
	if keys, err := d.store.Outdated(rows); err == nil && len(keys) > 0 {
		d.o.Log.Warn("an edit with a later date is deferred and will replace this one; "+
			"correct this machine's clock or run sluice device repair-clock, then write the row again",
			"table", keys[0].Table, "id", keys[0].ID, "rows", len(keys))
	}
}

// warnOfLostEdits names the edits that lost because they were restamped (D22b).
// After a failed read, the next call names them.
func (d *Device) warnOfLostEdits() {
	for {
		list, err := d.store.TakeLostEdits()
		if err != nil || len(list) == 0 {
			return
		}
		for _, e := range list {
			d.o.Log.Warn("an edit was restamped with an earlier time, and another device's edit has replaced it; check the row",
				"table", e.Table, "id", e.ID, "replacedBy", e.Winner)
		}
	}
}

// warnOfLostUnsent names unsent edits that have lost (D32). It does so at once,
// because nothing stores them.
func (d *Device) warnOfLostUnsent(list []devicestore.LostEdit) {
	for _, e := range list {
		if d.lostUnsent.Add(1) <= maxLostNamed {
			d.o.Log.Warn("an unsent edit has lost to a later one from another device; check the row",
				"table", e.Table, "id", e.ID, "replacedBy", e.Winner)
		}
	}
}

// sumUpLostUnsent counts the edits that warnOfLostUnsent has left out, and lets it
// name others again.
func (d *Device) sumUpLostUnsent() {
	if n := d.lostUnsent.Swap(0); n > maxLostNamed {
		d.o.Log.Warn("more unsent edits have lost to later ones", "rows", n-maxLostNamed)
	}
}
