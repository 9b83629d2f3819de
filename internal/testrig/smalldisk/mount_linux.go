package smalldisk

import (
	"strconv"
	"syscall"
	"testing"
)

// Mount mounts a file system of the given size and returns its directory.
// It skips the test if mounting is not permitted.
func Mount(tb testing.TB, bytes int) string {
	tb.Helper()
	dir := tb.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+strconv.Itoa(bytes)); err != nil {
		tb.Skipf("a file system cannot be mounted here: %v", err)
	}
	tb.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			tb.Error(err)
		}
	})
	return dir
}
