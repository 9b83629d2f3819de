//go:build unix

package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

// firstParent is read at the start, because an orphan gets a new parent.
var firstParent = os.Getppid()

// ParentEnded reports whether the process that started this one has ended. A child of
// process 1 counts too, because it may have been adopted before it could look.
func ParentEnded() bool {
	parent := os.Getppid()
	return parent != firstParent || parent == 1
}

// ReaderGone reports whether f is a pipe or a socket whose other end is closed. Node.js
// gives its children sockets as pipes.
func ReaderGone(f *os.File) (gone bool) {
	info, err := f.Stat()
	if err != nil || info.Mode()&(os.ModeNamedPipe|os.ModeSocket) == 0 {
		return false
	}
	conn, err := f.SyscallConn()
	if err != nil {
		return false
	}
	_ = conn.Control(func(fd uintptr) { // fails only if f is closed
		polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}} // macOS reports nothing without an event
		_, err := unix.Poll(polled, 0)
		gone = err == nil && polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
	})
	return gone
}
