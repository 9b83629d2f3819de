package platform

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// HasProcessLock reports whether a process holds an ordinary POSIX lock on the file, as opposed to
// an open file description lock; see fcntl(2). It misses a process of another PID namespace that
// took its lock after someone else.
func HasProcessLock(f *os.File) bool {
	// The kernel returns only the oldest lock, but from any namespace.
	oldest := unix.Flock_t{Type: unix.F_WRLCK}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &oldest)
	if err == nil && oldest.Type != unix.F_UNLCK && oldest.Pid != -1 {
		return true
	}
	return listsProcessLock(f)
}

// listsProcessLock looks for a line such as "1: POSIX ADVISORY READ 812 fe:01:5203 128 128".
func listsProcessLock(f *os.File) bool {
	var stat unix.Stat_t
	if unix.Fstat(int(f.Fd()), &stat) != nil {
		return false
	}
	file := fmt.Sprintf("%02x:%02x:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev), stat.Ino)
	locks, _ := os.ReadFile("/proc/locks") // a sandbox may hide it
	for line := range strings.Lines(string(locks)) {
		fields := strings.Fields(line)
		if slices.Contains(fields, "POSIX") && slices.Contains(fields, file) {
			return true
		}
	}
	return false
}
