package platform

import (
	"context"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// RunKernelTimer calls step after first and then once per interval, without the runtime's
// timers. It returns before ctx ends if it cannot use a timerfd, as for lack of descriptors.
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
	for err == nil && ctx.Err() == nil {
		if err = conn.Read(takeExpiry); err == nil {
			step()
		}
	}
}

// takeExpiry reports whether a timerfd has expired since the last call. It cannot block, so it
// does not tell the runtime of its system call, which would wake the monitor thread.
func takeExpiry(fd uintptr) bool {
	var count uint64
	_, _, errno := unix.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(&count)), unsafe.Sizeof(count))
	return errno == 0
}
