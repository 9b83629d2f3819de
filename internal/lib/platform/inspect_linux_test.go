package platform

import "testing"

func TestOnlyKnownFileSystemsAreLocal(t *testing.T) {
	for path, want := range map[string]string{"/dev/shm": "tmpfs", "/proc": "", "/proc/missing": ""} {
		if got := LocalFileSystem(path); got != want {
			t.Errorf("%s is on %q, want %q", path, got, want)
		}
	}
}
