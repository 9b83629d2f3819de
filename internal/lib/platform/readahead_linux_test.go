package platform

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Covers R4490. The range is larger than what the kernel takes in one advice on common devices.
func TestWillNeedFetchesTheWholeRange(t *testing.T) {
	const size = 20<<20 + 8192
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = f.Write(make([]byte, size))
	if err := errors.Join(err, f.Sync()); err != nil {
		t.Fatal(err)
	}
	fetchedBy := func(read func() error) int64 {
		t.Helper()
		evictErr := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
		before := FetchedBytes()
		if err := errors.Join(evictErr, read()); err != nil {
			t.Fatal(err)
		}
		return FetchedBytes() - before
	}
	plain := fetchedBy(func() error {
		_, err := io.Copy(io.Discard, io.NewSectionReader(f, 0, size))
		return err
	})
	if plain < size {
		t.Skip("this file system does not read from a disk, or the kernel does not count it")
	}
	if advised := fetchedBy(func() error { return WillNeed(f, 0, size) }); advised < size {
		t.Errorf("the advice fetched %d of %d bytes", advised, size)
	}
}

// Covers R4551.
func TestReadBytesCountsCachedReads(t *testing.T) {
	const size = 1 << 20
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat("/proc/self/io"); err != nil {
		t.Skip("the kernel does not count reads")
	}
	before := ReadBytes()
	if _, err := os.ReadFile(path); err != nil {
		t.Fatal(err)
	}
	if got := ReadBytes() - before; got < size {
		t.Errorf("counted %d of %d bytes", got, size)
	}
}
