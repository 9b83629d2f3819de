package platform

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// leastAdviceBytes is Linux's default read-ahead, which nearly every device allows.
const leastAdviceBytes = 128 << 10

// WillNeed asks the kernel to read a range of f into its cache, and does not wait for that.
//
// The kernel silently cuts each advice to the larger of the device's read-ahead and its request
// size (force_page_cache_ra in mm/readahead.c), and small pieces would each cost a request. So
// the advice is given for the whole range, then for its halves, and so on. What an earlier
// advice has covered is not read again.
func WillNeed(f *os.File, offset, length int64) error {
	piece := int64(leastAdviceBytes)
	for piece < length {
		piece *= 2
	}
	for ; piece >= leastAdviceBytes; piece /= 2 {
		for at := int64(0); at < length; at += piece {
			if err := unix.Fadvise(int(f.Fd()), offset+at, min(piece, length-at), unix.FADV_WILLNEED); err != nil {
				return os.NewSyscallError("fadvise", err)
			}
		}
	}
	return nil
}

// FetchedBytes returns how much the process has read from disks, and not from the kernel's
// cache. It is 0 where the kernel does not count that.
func FetchedBytes() int64 {
	const blockBytes = 512 // see getrusage(2)
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage)
	return blockBytes * int64(usage.Inblock) //nolint:unconvert // it has 32 bits on some processors
}

// MachineBytes returns the size of the machine's memory, or 0 if that is unknown.
func MachineBytes() int64 {
	var info unix.Sysinfo_t
	_ = unix.Sysinfo(&info)
	return int64(info.Totalram) * int64(info.Unit)
}

// ReadBytes returns how much the process has read, whether from a disk or from the kernel's
// cache. It is 0 where the kernel does not count that.
func ReadBytes() (n int64) {
	counters, _ := os.ReadFile("/proc/self/io") // see proc_pid_io(5)
	_, _ = fmt.Sscanf(string(counters), "rchar: %d", &n)
	return n
}
