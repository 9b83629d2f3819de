//go:build linux

package load

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime returns the CPU time, user and system, that all threads of a process
// have used since it began, in the kernel's resolution of 1 ns. Any goroutine.
func CPUTime(pid int) (time.Duration, error) {
	// The id of a process's CPU clock, as clock_getcpuclockid(3) makes it: the
	// complement of the pid, and 2 for "scheduler time".
	const cpuClockSched = 2
	var ts unix.Timespec
	if err := unix.ClockGettime(int32(^pid)<<3|cpuClockSched, &ts); err != nil {
		return 0, fmt.Errorf("load: CPU clock of process %d: %w", pid, err)
	}
	return time.Duration(ts.Nano()), nil
}

// RSSBytes returns the resident memory of a process (VmRSS of proc(5)). Any
// goroutine.
func RSSBytes(pid int) (int64, error) {
	kB := counterIn(fmt.Sprintf("/proc/%d/status", pid), "\nVmRSS:")
	if kB == 0 {
		return 0, fmt.Errorf("load: no VmRSS of process %d", pid)
	}
	return kB << 10, nil
}

// Activity is what the threads of a process have done since it began.
type Activity struct {
	Sleeps int64 // voluntary context switches of the threads that are alive
	Writes int64 // calls of write(2) and its kin, for files too; send(2) is not counted

	// These went from and to a disk. Reads from the page cache, and a tmpfs, do not count.
	ReadBytes, WrittenBytes int64
}

// ActivityOf reads a process's counters in proc(5). One that cannot be read is 0.
// Any goroutine.
func ActivityOf(pid int) Activity {
	io := fmt.Sprintf("/proc/%d/io", pid)
	a := Activity{Writes: counterIn(io, "\nsyscw:"), ReadBytes: counterIn(io, "\nread_bytes:"), WrittenBytes: counterIn(io, "\nwrite_bytes:")}
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
	for _, status := range threads {
		a.Sleeps += counterIn(status, "\nvoluntary_ctxt_switches:")
	}
	return a
}

// counterIn returns the number that follows a label in a file, or 0.
func counterIn(file, label string) (n int64) {
	text, _ := os.ReadFile(file)
	_, rest, _ := bytes.Cut(text, []byte(label))
	_, _ = fmt.Sscan(string(rest), &n)
	return n
}

// Ticks is the time of all cores since the machine started.
type Ticks struct{ Total, Stolen int64 }

// ReadTicks reads /proc/stat. It returns zeros if that fails. Any goroutine.
func ReadTicks() Ticks {
	text, _ := os.ReadFile("/proc/stat")
	return ticksOf(text)
}

func ticksOf(stat []byte) (t Ticks) {
	const steal = 8 // the later columns are already part of the earlier ones
	line, _, _ := bytes.Cut(stat, []byte("\n"))
	columns := bytes.Fields(line)
	if len(columns) <= steal {
		return t
	}
	for _, column := range columns[1 : steal+1] {
		t.Stolen, _ = strconv.ParseInt(string(column), 10, 64)
		t.Total += t.Stolen
	}
	return t
}

// StolenSince returns the share of the time that a hypervisor gave to others.
func (t Ticks) StolenSince(before Ticks) float64 {
	return float64(t.Stolen-before.Stolen) / float64(max(1, t.Total-before.Total))
}
