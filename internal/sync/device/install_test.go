package device

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

// installations opens devices of one owner whose clock stands still, so that
// only their ids keep their events apart.
type installations struct {
	*testing.T
	key, url string
	o        Options
	log      bytes.Buffer
}

func newInstallations(t *testing.T) *installations {
	sites, now := newSites(t, "relay"), time.Now()
	in := &installations{T: t, key: owner(t), url: sites.site("relay").url}
	in.o = Options{Transport: sites.http, Now: func() time.Time { return now }, Log: slog.New(slog.NewTextHandler(&in.log, nil))}
	return in
}

func (in *installations) ok(err error) {
	in.Helper()
	if err != nil {
		in.Fatal(err)
	}
}

func (in *installations) create(name string) *Device {
	d := makeDevice(in, in.key, name, in.o)
	join(in, d, in.url)
	return d
}

func (in *installations) open(dir string) *Device {
	d, err := Open(dir, in.o)
	in.ok(err)
	in.Cleanup(func() { in.ok(d.Close()) })
	return d
}

// write puts a row and returns the device id in its event id.
func (in *installations) write(d *Device, id, text string) string {
	h, err := synccrypt.ParseHLC(put(in, d, id, text).HLC)
	in.ok(err)
	return h.Device
}

// converge syncs each device once and checks the rows that a new one then gets.
func (in *installations) converge(rows map[string]string, devices ...*Device) {
	in.Helper()
	reader := in.create("reader")
	for _, d := range append(devices, reader) {
		synced(in, d)
	}
	for id, text := range rows {
		has(in, reader, id, text)
		has(in, devices[len(devices)-1], id, text)
	}
}

func (in *installations) wantNotices(want int) {
	in.Helper()
	if got := strings.Count(in.log.String(), "new installation id"); got != want {
		in.Errorf("%d notices, want %d:\n%s", got, want, &in.log)
	}
}

// Covers D15.
func TestDevicesMayShareAName(t *testing.T) {
	for _, name := range []string{"laptop", strings.Repeat("n", 64)} {
		in := newInstallations(t)
		a, b := in.create(name), in.create(name)
		if id := in.write(a, "a", "1"); id == in.write(b, "b", "2") || b.DeviceID() != name {
			t.Errorf("id %s, name %s", id, b.DeviceID())
		}
		in.converge(map[string]string{"a": "1", "b": "2"}, a, b)
		in.wantNotices(0)
	}
}

// Covers D16.
func TestCopyGetsANewIDAndMoveDoesNot(t *testing.T) {
	in := newInstallations(t)
	d := in.create("laptop")
	id := in.write(d, "unsent", "0")
	in.ok(d.Close())
	in.ok(os.Rename(d.dir, d.dir+"-moved"))
	dir := copyDir(t, d.dir+"-moved")
	moved := in.open(d.dir + "-moved")
	if got := in.write(moved, "a", "1"); got != id {
		t.Errorf("the move changed id %s to %s", id, got)
	}
	in.wantNotices(0)
	copied := in.open(dir)
	if first, second := in.write(copied, "b", "2"), in.write(in.open(dir), "c", "3"); first == id || first != second {
		t.Errorf("the copy of %s writes as %s and as %s", id, first, second)
	}
	in.converge(map[string]string{"unsent": "0", "a": "1", "b": "2", "c": "3"}, moved, copied)
	in.wantNotices(1)
}
