package model

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
	"github.com/sluice-relay/sluice/internal/sync/e2e/testdevice"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

const year = 365 * 24 * time.Hour

// TestRealModelClocks: SYNCMODEL-7 to SYNCMODEL-10, SYNCMODEL-12 and
// SYNCMODEL-13 with clocks that are a year off.
func TestRealModelClocks(t *testing.T) {
	realModels(t, slow.Size(1, 3), slow.Size(40, 90), realFaults{clocks: true})
}

// TestRealModelClocksWithoutLoss has relays that keep their data, so that no
// overwritten edit may come back.
func TestRealModelClocksWithoutLoss(t *testing.T) {
	realModels(t, slow.Size(1, 3), slow.Size(40, 90), realFaults{clocks: true, durable: true})
}

// TestRealModelClocksAndDamage has both faults at once.
func TestRealModelClocksAndDamage(t *testing.T) {
	realModels(t, slow.Size(1, 2), slow.Size(40, 90), realFaults{clocks: true, damage: true})
}

// realEdit is a write whose stamp a device may change, so its content identifies it.
type realEdit struct {
	devicestore.Row
	ahead       bool // its stamp was ahead of the true time
	overwritten bool // a device that showed it wrote the row again
	author      string
	shared      bool // it was ahead, and only other devices overwrote it
	exposed     bool // a relay has lost data since it was written
}

// is reports whether a row may be this edit. All deletions look alike.
func (e *realEdit) is(row devicestore.Row) bool { return bytes.Equal(e.Data, row.Data) }

// put has a device write, and records the edits.
func (r *realRun) put(d *testdevice.Device, list ...devicestore.Edit) []devicestore.Row {
	if !r.clocks {
		return r.ledger.Wrote(d, list...)
	}
	before, rows := d.Held(), d.Write(list...)
	for _, row := range rows {
		for _, e := range r.edits[row.Key] {
			if was := before[row.Key]; e.is(was) && (!e.Deleted || e.HLC == was.HLC) {
				e.shared = e.ahead && e.author != d.Name && (e.shared || !e.overwritten)
				e.overwritten = true
			}
		}
		r.edits[row.Key] = append(r.edits[row.Key], &realEdit{Row: row, author: d.Name, ahead: r.ahead(row)})
	}
	return rows
}

// lostHistory records that a relay has lost data. The loss may include a repair
// or an overwriting edit: see the known gaps in doc.go.
func (r *realRun) lostHistory(relay *realRelay) {
	relay.losses++
	for _, edits := range r.edits {
		for _, e := range edits {
			e.exposed = true
		}
	}
}

// mayWin reports whether SYNCMODEL-12 lets the edit be its row's last version.
func (e *realEdit) mayWin() bool { return !e.overwritten || e.shared && e.exposed }

// ahead reports whether a row's stamp is further ahead than devices tolerate.
func (r *realRun) ahead(row devicestore.Row) bool {
	stamp, err := synccrypt.ParseHLC(row.HLC)
	if err != nil {
		r.t.Fatal(err)
	}
	return stamp.Millis > r.now.Add(devicestore.MaxAhead).UnixMilli()
}

// holdsOnlyWritten checks that somebody wrote each row of a device
// (SYNCMODEL-8).
func (r *realRun) holdsOnlyWritten(d *testdevice.Device) {
	if !r.clocks {
		r.ledger.True(d)
		return
	}
	for key, row := range d.Held() {
		if key.Table != devicestore.RetractionTable && !slices.ContainsFunc(r.edits[key], func(e *realEdit) bool { return e.is(row) }) {
			r.t.Fatalf("SYNCMODEL-8: %s has %s, which nobody wrote", d.Name, testdevice.Text(row))
		}
	}
}

// jump sets a device's clock a year ahead or behind, or corrects it. After a
// correction the user may run a repair.
func (r *realRun) jump(d *testdevice.Device, rng *rand.Rand) {
	u := r.uplinks[d.Name]
	if d.Skew.Abs() == year || u.unchecked {
		d.Skew, u.unchecked = 0, false
	} else {
		d.Skew, u.unchecked = []time.Duration{year, year, -year}[rng.IntN(3)], rng.IntN(2) == 0
	}
	d.Set(r.now)
	r.tell("%s has its clock %v off, unchecked %v", d.Name, d.Skew, u.unchecked)
	if d.Skew != 0 {
		r.write(d, rng)
	} else if rng.IntN(2) == 0 {
		r.repair(d)
	}
}

func (r *realRun) repair(d *testdevice.Device) {
	rows, err := d.RepairClock(r.t.Context(), nil)
	r.tell("%s repairs %d rows at %d", d.Name, rows, r.now.UnixMilli())
	r.synced(d, err, r.well())
}

// repairIfAdvised runs a repair if the device's status shows a wrong clock.
func (r *realRun) repairIfAdvised(d *testdevice.Device) {
	if st := d.State(); r.clocks && (!st.AheadUntil.IsZero() || st.Deferred > 0) {
		r.repair(d)
	}
}

// keptEdits checks the rows that all devices agree on (SYNCMODEL-12).
func (r *realRun) keptEdits() {
	rows := r.ledger.Winners()
	for key, edits := range r.edits {
		row, there := rows[key]
		wasAhead := slices.ContainsFunc(edits, func(e *realEdit) bool { return e.is(row) && e.ahead && !e.Deleted })
		switch {
		case !there:
			r.t.Errorf("SYNCMODEL-12: %v is lost", key)
		case r.ahead(row):
			r.t.Errorf("SYNCMODEL-12: %s is still ahead", testdevice.Text(row))
		case !slices.ContainsFunc(edits, func(e *realEdit) bool { return e.is(row) && e.mayWin() }):
			r.t.Errorf("SYNCMODEL-12: %s wins, although it was overwritten", testdevice.Text(row))
		case slices.ContainsFunc(edits, func(e *realEdit) bool { return !e.ahead && e.HLC > row.HLC && (!wasAhead || !e.exposed) }):
			r.t.Errorf("SYNCMODEL-12: %s wins over a later edit", testdevice.Text(row))
		}
	}
}

// staysRepaired checks that new edits win, even when the wrong stamps have
// become due, and on a new device too (SYNCMODEL-13).
func (r *realRun) staysRepaired() {
	r.clocks = false // from here on no stamp may change
	for _, u := range r.uplinks {
		clear(u.damaged) // some of it is retracted
	}
	rng := r.rand(1 << 33)
	for _, d := range r.fleet {
		r.write(d, rng)
	}
	r.converge()
	r.addDevice(rng)
	r.correctClocks(3 * year)
	r.converge()
}
