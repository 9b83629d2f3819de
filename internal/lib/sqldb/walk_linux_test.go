package sqldb

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// Covers R4550.
func TestAForwardWalkFindsTheStartOfALargeFileCached(t *testing.T) {
	const room = 1 << 20
	f, err := os.Create(filepath.Join(t.TempDir(), "test.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = f.Write(make([]byte, 4*room))
	fd := int(f.Fd())
	if err := errors.Join(err, f.Sync(), unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED), unix.Fadvise(fd, 0, 0, unix.FADV_RANDOM)); err != nil {
		t.Fatal(err)
	}
	cold := platform.FetchedBytes()
	readStart(t.Context(), f.Name(), room)
	before := platform.FetchedBytes()
	if before-cold < room {
		t.Skip("this file system does not read from a disk, or the kernel does not count it")
	}
	_, err = f.ReadAt(make([]byte, room), 0)
	if fetched := platform.FetchedBytes() - before; err != nil || fetched >= room {
		t.Errorf("the walk fetched %d bytes: %v", fetched, err)
	}
}
