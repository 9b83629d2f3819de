package synccmd

import (
	"errors"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/sync/device"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// D32.
func TestDeviceNamesALostEditAsText(t *testing.T) {
	const id = "list\u202e %s"
	_, url := syncRelay(t, t.TempDir())
	laptop, desk := restored(t, "laptop", url), restored(t, "desk", url)
	d, err := device.Open(laptop, device.Options{Now: func() time.Time { return time.Now().Add(-time.Minute) }})
	if err != nil {
		t.Fatal(err)
	}
	_, err = d.Put(devicestore.Edit{Key: devicestore.Key{Table: "notes", ID: id}, Data: []byte(`{"text":"passport"}`)})
	if err := errors.Join(err, d.Close()); err != nil {
		t.Fatal(err)
	}
	mustDevice(t, desk, "", "put", "notes", id, `{}`, "--sync")
	wantDevice(t, "loses", deviceIn(t, laptop, "", "sync", "--json"), cmdline.ExitOK, `(?s)^\{.*"ok": true.*\}\n$`,
		`^sluice device sync: an unsent edit has lost .* table=notes id="list\\u202e %s" replacedBy=\S+desk\S*\n$`)
	wantDevice(t, "once", deviceIn(t, laptop, "", "sync"), cmdline.ExitOK, "sent 0", "^$")
}
