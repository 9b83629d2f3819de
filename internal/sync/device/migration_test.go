package device

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// version1 returns a new directory as testdata/version1/README.md describes it,
// and makes its owner the test's.
func (in *installations) version1() string { return in.released("version1") }

// released is like version1, with the database of a directory in testdata.
func (in *installations) released(version string) string {
	in.key = "legal winner thank year wave sausage worth useful legal winner thank yellow"
	p := directory(in.TempDir())
	in.ok(os.CopyFS(string(p), os.DirFS("testdata/version1")))
	dump, err := os.ReadFile(filepath.Join("testdata", version, "device.sql"))
	in.ok(err)
	c, err := sqldb.Open(sqldb.Source(p.path(databaseFile), patience))
	in.ok(err)
	in.ok(errors.Join(c.EnableWAL(), c.Script(string(dump)), c.Close(), p.write(credentialFile, in.key)))
	return string(p)
}

func TestMigrationKeepsEverything(t *testing.T) {
	for _, version := range []string{"version1", "version2"} {
		t.Run(version, func(t *testing.T) { migrationKeepsEverything(t, version) })
	}
}

func migrationKeepsEverything(t *testing.T, version string) {
	in := newInstallations(t)
	d := in.open(in.released(version))
	s, err := d.Status()
	in.ok(err)
	if s.Device != "laptop" || s.Rows != 5 || s.Tombstones != 1 || s.Pending != 3 || s.Deferred != 2 ||
		len(s.Relays) != 2 || s.Relays[0].Unsent != 1 || s.Relays[1].Unsent != 3 || s.Relays[1].Blobs != 1 {
		t.Fatalf("status: %+v", s)
	}
	if cursor := relayOf(t, d).Cursor; cursor != "8" {
		t.Errorf("cursor %q", cursor)
	}

	// The test's relay is empty, so the device sends it everything.
	in.ok(d.RemoveRelay("http://second"))
	in.converge(map[string]string{"synced": "synced", "deleted": "", "pulled": "pulled", "sealed": "sealed", "unsealed": "unsealed"}, d)
	reader := in.create("reader")
	synced(t, reader)
	wantBlob(t, reader, "aoBJy6jfQ8PzwWa0KZ_sxQ", []byte("attached"))

	in.o.SchemaVersion = 2
	in.o.Now = func() time.Time { return s.NextDue }
	later := in.open(d.dir)
	_, err = later.applyDue()
	in.ok(err)
	has(t, later, "future", "future")
	has(t, later, "newer", "newer")
}

// Covers D15.
func TestMigrationSeparatesDevicesOfOneName(t *testing.T) {
	in := newInstallations(t)
	a, b := in.open(in.version1()), in.open(in.version1())
	if id := in.write(a, "a", "1"); id == in.write(b, "b", "2") {
		t.Errorf("both write as %s", id)
	}
	in.wantNotices(0)
}

func TestConcurrentOpensAgreeOnOneID(t *testing.T) {
	in := newInstallations(t)
	f := func(dir string, notices int) {
		t.Helper()
		var status [2]Status
		var errs [2]error
		var group sync.WaitGroup
		for i := range status {
			group.Go(func() {
				d, err := Open(dir, in.o)
				if err == nil {
					status[i], err = d.Status()
					err = errors.Join(err, d.Close())
				}
				errs[i] = err
			})
		}
		group.Wait()
		in.ok(errors.Join(errs[:]...))
		if a, b := status[0].Installation, status[1].Installation; a != b || !strings.HasPrefix(a, "laptop--") {
			t.Errorf("ids %s and %s", a, b)
		}
		in.wantNotices(notices)
	}
	dir := in.version1()
	f(dir, 0)
	f(copyDir(t, dir), 1)
}
