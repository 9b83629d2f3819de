package platform

import (
	"errors"
	"runtime"

	"golang.org/x/sys/unix"
)

// AsUser calls f with the file access of another user, which only root may do.
// The rest of the process keeps its own, and so do goroutines that f starts.
func AsUser(id Identity, f func()) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // for good, so that the thread ends with this goroutine
		err := errors.Join(unix.Setgroups(id.Groups), setThreadID(unix.SYS_SETRESGID, id.Groups[0]), setThreadID(unix.SYS_SETRESUID, id.User))
		if err == nil {
			f()
		}
		done <- err
	}()
	return <-done
}

// setThreadID makes the system call itself, because Go's wrappers change all threads.
func setThreadID(call uintptr, id int) error {
	if _, _, errno := unix.RawSyscall(call, uintptr(id), uintptr(id), uintptr(id)); errno != 0 {
		return errno
	}
	return nil
}
