package device

import (
	"testing"
	"time"
)

// Covers D36.
func TestPurgeKeepsDeferredEdits(t *testing.T) {
	for _, pulledFirst := range []bool{true, false} {
		w := newTimed(t)
		older, _ := w.device("older")
		newer := makeDevice(t, w.key, "newer", w.truth.is(Options{Transport: w, SchemaVersion: 2}))
		join(t, newer, w.url)
		put(t, older, "x", "version 1")
		put(t, older, "x", "")
		w.sync(older, newer)
		put(t, newer, "x", "version 2")
		w.sync(newer)
		if pulledFirst {
			w.sync(older)
		}
		if n, err := older.Purge(w.truth.now()); err != nil || pulledFirst && n != 0 {
			t.Errorf("purged %d rows, %v", n, err)
		}
		w.sync(older)
		restored := w.restored()
		if err := restored.SetSchemaVersion(2); err != nil {
			t.Fatal(err)
		}
		has(t, restored, "x", "version 2")
	}
}

// Covers D36.
func TestWrongClockPurgesNoRecentDelete(t *testing.T) {
	const month = 30 * 24 * time.Hour
	for _, name := range []string{"device ahead", "device ahead, no relay time", "relay ahead"} {
		t.Run(name, func(t *testing.T) {
			w := newTimed(t)
			a, skewA := w.device("a")
			b, _ := w.device("b")
			put(t, a, "recent", "1")
			put(t, a, "old", "1")
			put(t, a, "old", "")
			w.sync(a, b)
			w.truth.advance(2 * month)
			put(t, a, "recent", "")
			w.sync(a)
			if name == "relay ahead" {
				w.relayAhead.Store(int64(year))
			} else {
				skewA(year)
			}
			w.mute.Store(name == "device ahead, no relay time")
			if n, err := a.PurgeOlder(t.Context(), month); n != 1 || err != nil {
				t.Errorf("purged %d rows, %v", n, err)
			}
			w.sync(a, b)
			has(t, b, "recent", "")
		})
	}
}
