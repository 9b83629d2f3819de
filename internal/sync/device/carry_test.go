package device

import "testing"

// rekey moves devices to one new owner, without force.
func (w *timed) rekey(devices ...*Device) {
	w.t.Helper()
	w.key = owner(w.t)
	for _, d := range devices {
		if err := d.Rekey(w.t.Context(), w.key, RekeyOptions{}); err != nil {
			w.t.Fatal(err)
		}
	}
}

// The phone is gone, and the laptop never syncs again: only the relay can pass
// the deferred events on.
// Covers D25.
func TestRekeyCarriesDeferredEvents(t *testing.T) {
	w, _, laptop := poisoned(t, year)
	newer := makeDevice(t, w.key, "newer", w.truth.is(Options{Transport: w, SchemaVersion: 2}))
	join(t, newer, w.url)
	put(t, newer, "z", "version 2")
	w.sync(newer)
	w.rekey(laptop)

	w.truth.advance(2 * year)
	fresh := makeDevice(t, w.key, "fresh", w.truth.is(Options{Transport: w, SchemaVersion: 2}))
	join(t, fresh, w.url)
	w.sync(fresh)
	has(t, fresh, "x", "of a")
	has(t, fresh, "gone", "")
	has(t, fresh, "z", "version 2")
	hasNot(t, w.restored(), "z")
}

// Covers D25.
func TestRekeyCarriesDeferredAttachments(t *testing.T) {
	w := newTimed(t)
	phone, skew := w.device("phone")
	laptop, _ := w.device("laptop")
	server, _ := w.device("server")
	skew(year)
	data := bytesOf(1, 100)
	m := attach(t, phone, data)
	w.sendUnchecked(phone)
	w.sync(server)
	w.rekey(laptop, server)
	w.truth.advance(2 * year)
	w.sync(laptop, server)
	for _, d := range []*Device{laptop, server, w.restored()} {
		wantBlob(t, d, m.BlobID, data)
	}
}
