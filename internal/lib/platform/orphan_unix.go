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

// IsFIFO reports whether f is a named pipe, which a new reader may open after the last
// has gone. Unnamed pipes have the same type, but share a device number of their own.
func IsFIFO(f *os.File) bool {
	r, w, _ := os.Pipe() // if this fails, so does its Fstat
	defer func() { _, _ = r.Close(), w.Close() }()
	var file, unnamed unix.Stat_t
	isKnown := unix.Fstat(int(f.Fd()), &file) == nil && unix.Fstat(int(w.Fd()), &unnamed) == nil
	return isKnown && file.Mode&unix.S_IFMT == unix.S_IFIFO && file.Dev != unnamed.Dev
}
