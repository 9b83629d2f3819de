package guestload

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"unsafe"
)

// Prepare sets up the guest's first process. The relay inherits all of it.
func Prepare() error {
	limit := syscall.Rlimit{Cur: maxDescriptors, Max: maxDescriptors}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return os.NewSyscallError("setrlimit", err)
	}
	return scheduleInBatches()
}

// scheduleInBatches keeps a write from preempting its writer (sched(7)), because
// a switch of processes is slow under emulation.
func scheduleInBatches() error {
	const schedBatch = 3
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return err
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		var priority int32
		_, _, errno := syscall.RawSyscall(syscall.SYS_SCHED_SETSCHEDULER, uintptr(id), schedBatch, uintptr(unsafe.Pointer(&priority)))
		if errno != 0 {
			return os.NewSyscallError("sched_setscheduler", errno)
		}
	}
	return nil
}

// slabBytes returns the size of the kernel's objects, sockets among them.
func slabBytes() (int64, error) {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0, err
	}
	_, value, _ := bytes.Cut(text, []byte("\nSlab:"))
	var kiB int64
	if _, err := fmt.Sscan(string(value), &kiB); err != nil {
		return 0, fmt.Errorf("reading Slab in /proc/meminfo: %w", err)
	}
	return kiB << 10, nil
}
