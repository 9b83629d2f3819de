//go:build linux || darwin || freebsd

package platform

import (
	"errors"
	"syscall"
)

// FreeBytes returns the space that ordinary users can still fill on a
// directory's volume.
func FreeBytes(dir string) (int64, error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, err
	}
	if s.Blocks == 0 { // a file system that does not count
		return 0, errors.ErrUnsupported
	}
	return int64(min(float64(s.Bavail)*float64(s.Bsize), 1<<60)), nil
}
