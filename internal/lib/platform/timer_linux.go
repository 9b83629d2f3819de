package platform

import (
	"context"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// A process is busy if it has used more than 1/busyShare of a core since the last step.
	busyShare = 20
	// busyWaits is for how many steps it then counts as busy.
	busyWaits = 10
)

// RunKernelTimer calls step after first and then once per interval. It returns before ctx ends
// if it cannot use a timerfd, as for lack of descriptors.
//
// Only an idle process waits on the timerfd. A busy one uses the runtime's timers, because there
// a goroutine whose descriptor is ready queues behind all others, for up to most of a second.
func RunKernelTimer(ctx context.Context, first, interval time.Duration, step func()) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return
	}
	timer := os.NewFile(uintptr(fd), "timerfd")
	defer func() { _ = timer.Close() }() // nothing was written
	times := unix.ItimerSpec{
		Value:    unix.NsecToTimespec(first.Nanoseconds()),
		Interval: unix.NsecToTimespec(interval.Nanoseconds()),
	}
	if unix.TimerfdSettime(fd, 0, &times, nil) != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = timer.Close() })() // ends the read
	conn, err := timer.SyscallConn()
	origin, used := time.Now().Add(first-interval), processorTime()
	for busyFor := 1; err == nil; {
		if busyFor > 0 {
			busyFor--
			select {
			case <-time.After(interval - time.Since(origin)%interval):
			case <-ctx.Done():
			}
			err = conn.Control(func(fd uintptr) { takeExpiry(fd) })
		} else {
			err = conn.Read(takeExpiry)
		}
		if err != nil || ctx.Err() != nil {
			return
		}
		step()
		before := used
		used = processorTime()
		if used-before > interval/busyShare {
			busyFor = busyWaits
		}
	}
}

// processorTime returns what all threads have used. The call is raw, like that of takeExpiry.
func processorTime() time.Duration {
	var t unix.Timespec
	_, _, _ = unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_PROCESS_CPUTIME_ID, uintptr(unsafe.Pointer(&t)), 0) // else 0: idle
	return time.Duration(t.Nano())
}

// takeExpiry reports whether a timerfd has expired since the last call. It cannot block, so it
// does not tell the runtime of its system call, which would wake the monitor thread.
func takeExpiry(fd uintptr) bool {
	var count uint64
	_, _, errno := unix.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(&count)), unsafe.Sizeof(count))
	return errno == 0
}
