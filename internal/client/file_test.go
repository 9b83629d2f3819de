package client

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A file that is mounted by itself starts out empty and cannot be renamed over.
// Its directory may be read-only.
func TestMountedFileIsWrittenInPlace(t *testing.T) {
	t.Cleanup(func() { rename = os.Rename })
	for _, errno := range []error{syscall.EBUSY, syscall.EROFS, syscall.EACCES} {
		rename = func(from, to string) error { return &os.LinkError{Op: "rename", Old: from, New: to, Err: errno} }
		c := CursorFile{Path: filepath.Join(t.TempDir(), "cursor"), Flushed: "1"}
		if err := c.Save(); !errors.Is(err, errno) {
			t.Errorf("a missing file: %v, want %v", err, errno)
		}
		if err := os.WriteFile(c.Path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := c.Load(func(string) error { return errors.New("an empty file has no cursor") }); err != nil {
			t.Error(err)
		}
		for _, c.Flushed = range []string{"12345", "7"} {
			err := c.Save()
			text, _ := os.ReadFile(c.Path)
			left, _ := filepath.Glob(c.Path + ".*")
			if err != nil || string(text) != c.Flushed+"\n" || len(left) > 0 {
				t.Errorf("%v: file has %q, left behind %v: %v", errno, text, left, err)
			}
		}
		// Any other failure leaves the file alone.
		rename = func(string, string) error { return syscall.ENOSPC }
		if err := WriteFile(c.Path, []byte("8")); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("a full disk: %v", err)
		}
	}
}
