//go:build linux

package load

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// SectorBytes is the unit of the kernel's counters of blocks, whatever the disk's own.
const SectorBytes = 512

// DiskReads is what a disk has read for all processes since the machine started.
type DiskReads struct{ Requests, Bytes int64 }

// DiskReadsOf reads the counters of the device that holds a file. That needs no root, but fails
// on a file system without a device of its own, such as tmpfs, overlayfs or btrfs.
func DiskReadsOf(path string) (r DiskReads, _ error) {
	var file unix.Stat_t
	if err := unix.Stat(path, &file); err != nil {
		return r, err
	}
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(file.Dev), unix.Minor(file.Dev)))
	if err != nil {
		return r, err
	}
	var merged, sectors int64
	_, err = fmt.Sscan(string(text), &r.Requests, &merged, &sectors)
	r.Bytes = sectors * SectorBytes
	return r, err
}

// ErrInMemory means that a file has no disk, so it cannot leave the page cache.
var ErrInMemory = errors.New("the file is on a tmpfs")

// Evict writes one file to its disk, and drops it from the page cache.
func Evict(path string) error {
	var volume unix.Statfs_t
	if unix.Statfs(path, &volume) == nil && volume.Type == unix.TMPFS_MAGIC {
		return ErrInMemory
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}
