package device

import (
	"errors"
	"testing"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers D26.
func TestOlderVersionDoesNotOverwrite(t *testing.T) {
	w := newTimed(t)
	older, _ := w.device("older")
	newer := makeDevice(t, w.key, "newer", w.truth.is(Options{Transport: w, SchemaVersion: 2}))
	join(t, newer, w.url)
	put(t, older, "x", "version 1")
	put(t, older, "y", "version 1")
	w.sync(older, newer)
	put(t, newer, "x", "version 2")
	w.sync(newer, older)
	for _, data := range [][]byte{[]byte(`{}`), nil} {
		if _, err := older.Put(devicestore.Edit{Key: note("x"), Data: data}); !errors.Is(err, devicestore.ErrNewerRow) {
			t.Errorf("version 1 wrote %q over a row of version 2", data)
		}
	}

	// A row keeps its version when another device sends it again.
	w.stop()
	w.wipe()
	w.start()
	w.sync(newer)
	restored := w.restored()
	has(t, restored, "y", "version 1")
	hasNot(t, restored, "x")
}

// Covers D26.
func TestFollowSeesARaisedVersion(t *testing.T) {
	w := newTimed(t)
	older, _ := w.device("older")
	newer := makeDevice(t, w.key, "newer", w.truth.is(Options{Transport: w, SchemaVersion: 2}))
	join(t, newer, w.url)
	put(t, newer, "x", "first")
	w.sync(newer, older)
	w.follow(older)
	if err := older.store.SetSchemaVersion(2); err != nil { // as another process would
		t.Fatal(err)
	}
	poll.Until(t, "the deferred event is applied", holdsText(older, "x", "first"))

	if err := older.SetSchemaVersion(1); err != nil {
		t.Fatal(err)
	}
	if _, err := older.Put(devicestore.Edit{Key: note("x")}); !errors.Is(err, devicestore.ErrNewerRow) {
		t.Errorf("after a downgrade: %v", err)
	}
}
