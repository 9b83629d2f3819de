package device

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const year = 365 * 24 * time.Hour

// timed is a real relay whose serverTime the test sets, and its devices.
type timed struct {
	*site
	t          *testing.T
	key        string
	truth      *clock
	relayAhead atomic.Int64           // nanoseconds
	mute       atomic.Bool            // /health has no serverTime
	onPurge    atomic.Pointer[func()] // called once, before streams are purged
}

func newTimed(t *testing.T) *timed {
	s := newSites(t, "relay.test").site("relay.test", "SEQ_FLOOR=clock", "SYNC_ADMIN_TOKEN=admin-of-the-relay")
	return &timed{site: s, t: t, key: owner(t), truth: newClock()}
}

func (w *timed) RoundTrip(req *http.Request) (*http.Response, error) {
	switch req.URL.Path {
	case "/health":
		at := w.truth.now().Add(time.Duration(w.relayAhead.Load())).Format(time.RFC3339Nano)
		if w.mute.Load() {
			at = ""
		}
		body := fmt.Sprintf(`{"ok":true,"features":["wait","blob-delete"],"serverTime":%q}`, at)
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
	case "/v1/streams/compact":
		if f := w.onPurge.Swap(nil); f != nil {
			(*f)()
		}
	}
	return w.sites.http.RoundTrip(req)
}

// device returns a new device, and a function that sets its clock's error.
func (w *timed) device(name string) (*Device, func(time.Duration)) {
	var skew atomic.Int64
	now := func() time.Time { return w.truth.now().Add(time.Duration(skew.Load())) }
	d := makeDevice(w.t, w.key, name, Options{Transport: w, Now: now, Pace: 20 * time.Millisecond})
	join(w.t, d, w.url)
	return d, func(by time.Duration) { skew.Store(int64(by)) }
}

func (w *timed) sync(devices ...*Device) {
	w.t.Helper()
	for _, d := range devices {
		w.truth.advance(time.Second)
		synced(w.t, d)
	}
}

// sendUnchecked syncs as a device does that never reads serverTime.
func (w *timed) sendUnchecked(d *Device) {
	w.mute.Store(true)
	defer w.mute.Store(false)
	w.sync(d)
}

// follow runs Follow until the test ends.
func (w *timed) follow(d *Device) {
	var group sync.WaitGroup
	group.Go(func() {
		if err := d.Follow(w.t.Context(), FollowOptions{}); err != nil {
			w.t.Error(err)
		}
	})
	w.t.Cleanup(group.Wait)
}

// restored compacts the relay, and returns a new device that has pulled the rest.
func (w *timed) restored() *Device {
	w.t.Helper()
	req, _ := http.NewRequestWithContext(context.Background(), "POST", w.url+"/v1/admin/compact", nil)
	req.Header.Set("Authorization", "Bearer admin-of-the-relay")
	resp, err := w.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusOK {
		w.t.Fatalf("compacting: %v, %v", resp, err)
	}
	_ = resp.Body.Close()
	d, _ := w.device("restored")
	w.sync(d)
	return d
}

func wantState(t *testing.T, d *Device, want string) Status {
	t.Helper()
	st, err := d.Status()
	if err != nil || st.Relays[0].State != want {
		t.Errorf("%s is not %q: %+v, %v", d.DeviceID(), want, st, err)
	}
	return st
}

func holdsText(d *Device, id, text string) func() bool {
	return func() bool {
		row, err := d.Get(note(id))
		return err == nil && strings.Contains(string(row.Data), text)
	}
}

// poisoned returns two devices after a has sent edits with its clock ahead. Its
// clock is right again.
func poisoned(t *testing.T, ahead time.Duration) (w *timed, a, b *Device) {
	w = newTimed(t)
	a, skewA := w.device("a")
	b, _ = w.device("b")
	put(t, b, "x", "before")
	put(t, b, "gone", "before")
	w.sync(b, a)
	skewA(ahead)
	put(t, a, "x", "draft")
	put(t, a, "x", "of a")
	put(t, a, "gone", "")
	w.sendUnchecked(a)
	skewA(0)
	put(t, a, "y", "of a")
	w.sync(a, b)
	return w, a, b
}
