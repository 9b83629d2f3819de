//go:build !linux

package smalldisk

import "testing"

// Mount skips the test.
func Mount(tb testing.TB, _ int) string {
	tb.Helper()
	tb.Skip("a small file system needs the tmpfs of Linux")
	return ""
}
