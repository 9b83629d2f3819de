package device

import (
	"errors"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func repair(t *testing.T, d *Device, wantRows int) {
	t.Helper()
	if rows, err := d.RepairClock(t.Context(), nil); err != nil || rows != wantRows {
		t.Fatalf("%s repaired %d rows, want %d: %v", d.DeviceID(), rows, wantRows, err)
	}
}

// healed checks the rows that poisoned wrote: now, and once the wrong events are due.
func (w *timed) healed(x string, devices ...*Device) {
	w.t.Helper()
	for range 2 {
		w.sync(devices...)
		w.sync(devices...)
		restored := w.restored()
		for _, d := range devices {
			has(w.t, d, "x", x)
			has(w.t, d, "y", "of a")
			has(w.t, d, "gone", "")
			wantState(w.t, d, StateSynced)
			same(w.t, d, restored)
		}
		wantState(w.t, restored, StateSynced)
		w.truth.advance(2 * year)
	}
}

// Covers D23.
func TestRepairByTheAuthor(t *testing.T) {
	w, a, b := poisoned(t, year)
	before := wantState(t, a, StateClockAhead).Installation
	repair(t, a, 3)
	if after := wantState(t, a, StateSynced).Installation; after == before {
		t.Errorf("the id is still %s", after)
	}
	w.sync(b)
	has(t, b, "x", "of a")
	put(t, b, "x", "later")
	repair(t, a, 0)
	w.healed("later", a, b)
}

// Covers D23.
func TestRepairByAnotherDevice(t *testing.T) {
	w, a, b := poisoned(t, year)
	repair(t, b, 3)
	put(t, b, "x", "later")
	w.sync(b, a)
	has(t, a, "x", "later")
	wantState(t, a, StateClockAhead)
	repair(t, a, 0)
	w.healed("later", a, b)
}

// Covers D23.
func TestRepairAfterARekey(t *testing.T) {
	w, _, b := poisoned(t, year)
	w.rekey(b)
	repair(t, b, 3)
	put(t, b, "x", "later")
	w.healed("later", b)
}

// Covers D23.
func TestRepairIsRefused(t *testing.T) {
	w, a, _ := poisoned(t, year)
	behind, skew := w.device("behind")
	skew(-year)
	if _, err := behind.RepairClock(t.Context(), nil); !errors.Is(err, ErrClockUnconfirmed) {
		t.Errorf("with a wrong clock: %v", err)
	}
	if err := a.SetSchemaVersion(2); err != nil {
		t.Fatal(err)
	}
	put(t, a, "z", "version 2")
	w.sync(a)
	skew(0)
	if _, err := behind.RepairClock(t.Context(), nil); !errors.Is(err, devicestore.ErrNewerRow) {
		t.Errorf("with an older version: %v", err)
	}
	has(t, behind, "x", "before")
}

// Covers D23.
func TestInterruptedRepairIsCompleted(t *testing.T) {
	w, a, b := poisoned(t, year)
	stop := w.stop
	w.onPurge.Store(&stop)
	if _, err := a.RepairClock(t.Context(), nil); err == nil {
		t.Fatal("no error from a stopped relay")
	}
	w.start()
	w.healed("of a", a, b)
}

// Covers D24.
func TestEditDuringThePurgeSurvives(t *testing.T) {
	w, a, b := poisoned(t, year)
	edit := func() {
		w.truth.advance(time.Second)
		put(t, b, "x", "later")
		w.sync(b)
	}
	w.onPurge.Store(&edit)
	repair(t, a, 3)
	w.healed("later", a, b)
}

// Covers D24.
func TestAppliedEventsAreReplaced(t *testing.T) {
	w, a, b := poisoned(t, time.Hour)
	repair(t, a, 3)
	put(t, a, "x", "later")
	w.sync(a)
	w.truth.advance(2 * time.Hour) // b applies what it deferred before it pulls
	w.sync(b)
	has(t, b, "x", "later")
	w.healed("later", a, b)
}

// Covers D24.
func TestRestoredRelayIsScrubbed(t *testing.T) {
	w, a, b := poisoned(t, year)
	w.stop()
	restore := w.save()
	w.start()
	repair(t, a, 3)
	put(t, a, "x", "later")
	w.sync(a, b)
	w.stop()
	restore()
	w.start()
	w.healed("later", b)
}

// Covers D24.
func TestFollowDropsRetractedEvents(t *testing.T) {
	w, a, b := poisoned(t, year)
	w.follow(a)
	w.follow(b)
	repair(t, a, 3)
	poll.Until(t, "nothing is deferred", func() bool {
		st, err := b.Status()
		return err == nil && st.Relays[0].State == StateSynced
	})
	poll.Until(t, "the row arrives", holdsText(b, "x", "of a"))
}

// Covers D23.
func TestRepairKeepsAttachments(t *testing.T) {
	w, a, b := poisoned(t, year)
	data := bytesOf(1, 100)
	m := attach(t, a, data)
	w.sync(a)
	repair(t, b, 4)
	w.sync(a, b)
	wantBlob(t, w.restored(), m.BlobID, data)
}

// Covers D24.
func TestLaterRowsAreNotSentAgain(t *testing.T) {
	w, a, _ := poisoned(t, year)
	repair(t, a, 3)
	putMany(t, a, 20)
	w.sync(a)
	fresh, _ := w.device("fresh")
	if r := synced(t, fresh); r.Pushed > 4 {
		t.Errorf("a new device pushed %d events for 3 repaired rows and their retraction", r.Pushed)
	}
}
