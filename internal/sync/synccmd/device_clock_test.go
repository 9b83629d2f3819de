package synccmd

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/sync/device"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// withoutHealth hides a relay's /health, and so its time.
type withoutHealth struct{ http.Transport }

func (w *withoutHealth) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/health" {
		return &http.Response{StatusCode: http.StatusNotFound, Body: http.NoBody}, nil
	}
	return w.Transport.RoundTrip(r)
}

// putNextYear writes a row with the clock a year ahead, and may send it unchecked.
func putNextYear(t *testing.T, dir, id string, send bool) {
	t.Helper()
	d, err := device.Open(dir, device.Options{
		Now: func() time.Time { return time.Now().AddDate(1, 0, 0) }, Transport: &withoutHealth{},
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = d.Put(devicestore.Edit{Key: devicestore.Key{Table: "notes", ID: id}, Data: []byte(`{}`)})
	if err == nil && send {
		_, err = d.Sync(t.Context(), device.SyncOptions{})
	}
	if err := errors.Join(err, d.Close()); err != nil {
		t.Fatal(err)
	}
}

// D22, D23.
func TestDeviceWrongClock(t *testing.T) {
	_, url := syncRelay(t, t.TempDir())
	one, two := restored(t, "one", url), restored(t, "two", url)
	putNextYear(t, one, "unsent", false)
	wantDevice(t, "restamp", deviceIn(t, one, "", "sync"), cmdline.ExitOK, "restamped 1\n$", "^$")
	putNextYear(t, one, "sent", true)
	wantDevice(t, "author", deviceIn(t, one, "", "sync"), cmdline.ExitOK, "sent 0", "sync: this device has sent .* repair-clock")
	wantDevice(t, "its status", deviceIn(t, one, "", "status"), cmdline.ExitOK, "(?s)repair-clock.*: clock ahead", "^$")
	wantDevice(t, "other", deviceIn(t, two, "", "sync"), cmdline.ExitOK, "rows changed 1, for later 1", "^$")
	wantDevice(t, "its status", deviceIn(t, two, "", "status"), cmdline.ExitOK, "(?s)repair-clock.*: deferred", "^$")
	wantDevice(t, "repair", deviceIn(t, one, "", "repair-clock"), cmdline.ExitOK, "^$", "rows rewritten: 1;")
	mustDevice(t, two, "", "sync")
	mustDevice(t, two, "", "get", "notes", "sent")
	for _, dir := range []string{one, two} {
		wantDevice(t, "repaired", deviceIn(t, dir, "", "status"), cmdline.ExitOK, ": synced", "^$")
	}
}
