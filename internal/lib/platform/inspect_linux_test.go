package platform

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyKnownFileSystemsAreLocal(t *testing.T) {
	for path, want := range map[string]string{"/dev/shm": "tmpfs", "/proc": "", "/proc/missing": ""} {
		if got := LocalFileSystem(path); got != want {
			t.Errorf("%s is on %q, want %q", path, got, want)
		}
	}
}

func TestSharedFolderWithItsHostsTypeIsNotLocal(t *testing.T) {
	original := mountTable
	t.Cleanup(func() { mountTable = original })
	mounts, err := os.ReadFile(original)
	if err != nil {
		t.Fatal(err)
	}
	mounts = bytes.ReplaceAll(mounts, []byte(" - tmpfs "), []byte(" - 9p "))
	mountTable = filepath.Join(t.TempDir(), "mountinfo")
	if err := os.WriteFile(mountTable, mounts, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := LocalFileSystem("/dev/shm"); got != "" {
		t.Errorf("9p counts as %q", got)
	}
}
