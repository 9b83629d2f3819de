//go:build unix

package devicestore

import (
	"os"
	"syscall"
)

// fileNumber returns the inode number, which a rename keeps and a copy does
// not. The device number is left out: it can change with every mount.
func fileNumber(path string) (int64, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return int64(info.Sys().(*syscall.Stat_t).Ino), nil
}
