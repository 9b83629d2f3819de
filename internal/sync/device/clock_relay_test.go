package device

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"
)

// logOf returns what a device logs from now on.
func logOf(d *Device) *strings.Builder {
	var log strings.Builder
	d.o.Log = slog.New(slog.NewTextHandler(&log, nil))
	return &log
}

// Covers D22a.
func TestSlowRelayKeepsTheLaterEdit(t *testing.T) {
	for _, behind := range []time.Duration{10 * time.Minute, 23 * time.Hour} {
		w := newTimed(t)
		w.relayAhead.Store(int64(-behind))
		a, _ := w.device("a")
		b, _ := w.device("b")
		log := logOf(a)
		put(t, b, "x", "older")
		w.truth.advance(time.Second)
		put(t, a, "x", "newer")
		w.sync(a, b, a)
		for _, d := range []*Device{a, b} {
			has(t, d, "x", "newer")
			wantState(t, d, StateSynced)
		}
		if !strings.Contains(log.String(), "differ by more than 5 minutes") {
			t.Errorf("relay behind by %v: logged %q", behind, log)
		}
	}
}

// Covers D22a.
func TestAnotherDeviceSupportsTheClock(t *testing.T) {
	w := newTimed(t)
	a, _ := w.device("a")
	put(t, a, "x", "older")
	w.sync(a)
	w.relayAhead.Store(int64(-year))
	w.truth.advance(time.Hour)
	fresh, _ := w.device("fresh")
	put(t, fresh, "x", "newer")
	w.sync(fresh, a)
	has(t, a, "x", "newer")
	wantState(t, fresh, StateSynced)
}

// withTrueRelay adds the host true.test, which tells the true time and stores nothing.
type withTrueRelay struct{ *timed }

func (w withTrueRelay) RoundTrip(req *http.Request) (*http.Response, error) {
	switch {
	case req.URL.Host != "true.test":
		return w.timed.RoundTrip(req)
	case req.URL.Path == "/health":
		return (&timed{truth: w.truth}).RoundTrip(req)
	}
	return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: http.NoBody}, nil
}

// Covers D22a.
func TestAnotherRelaySupportsTheClock(t *testing.T) {
	w := newTimed(t)
	w.relayAhead.Store(int64(-year))
	d := makeDevice(t, w.key, "a", Options{Transport: withTrueRelay{w}, Now: w.truth.now})
	join(t, d, w.url)
	join(t, d, "http://true.test")
	written := put(t, d, "x", "1")
	relays, err := d.store.Relays()
	if err != nil {
		t.Fatal(err)
	}
	if err := d.newLink(relays[0], true, nil).sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	if row, err := w.restored().Get(note("x")); err != nil || row.HLC != written.HLC {
		t.Errorf("%s became %s, %v", written.HLC, row.HLC, err)
	}
}

// Covers D22b.
func TestLostEditIsNamed(t *testing.T) {
	w := newTimed(t)
	w.relayAhead.Store(int64(-year))
	a, _ := w.device("a")
	b, _ := w.device("b")
	put(t, b, "x", "older")
	w.truth.advance(time.Second)
	put(t, a, "x", "newer")
	put(t, a, "y", "newer")
	w.sync(a)
	w.truth.advance(time.Second)
	put(t, b, "y", "newest") // would have won anyway
	w.relayAhead.Store(0)
	log := logOf(a)
	w.sync(b, a, a)
	has(t, a, "x", "older")
	if got := log.String(); strings.Count(got, "restamped") != 1 || !strings.Contains(got, "table=notes id=x") {
		t.Errorf("logged %q", got)
	}
}
