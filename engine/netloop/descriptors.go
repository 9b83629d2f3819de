package netloop

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// raiseLimit raises the soft descriptor limit to the hard one and returns the
// limit in force (getrlimit(2)). A refused raise leaves the soft limit.
func raiseLimit() (uint64, error) {
	var r unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &r); err != nil {
		return 0, fmt.Errorf("netloop: descriptor limit: %w", err)
	}
	if r.Cur < r.Max {
		raised := unix.Rlimit{Cur: r.Max, Max: r.Max}
		if unix.Setrlimit(unix.RLIMIT_NOFILE, &raised) == nil {
			r = raised
		}
	}
	return usableDescriptors(uint64(r.Cur)), nil
}

// guessedDescriptors stands in where OpenDescriptors cannot count.
const guessedDescriptors = 32

// OpenDescriptors returns how many descriptors the process has open, or 0 if it
// cannot count them.
func OpenDescriptors() int {
	d, err := os.Open("/proc/self/fd")
	if errors.Is(err, fs.ErrNotExist) {
		d, err = os.Open("/dev/fd")
	}
	if err != nil {
		return 0
	}
	defer d.Close() //nolint:errcheck // only read from
	names, err := d.Readdirnames(-1)
	if err != nil {
		return 0
	}
	return max(len(names)-1, 0) // less the directory itself
}
