//go:build linux

package load

import (
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// arrival reads sockets with the kernel's time of arrival (SO_TIMESTAMPNS, socket(7)). From then
// until the read, the bytes only wait for the client, so that time is not the server's.
type arrival struct {
	// waited is how long the last bytes of the latest read had been in the socket. It is 0 if the
	// kernel gave no time.
	waited time.Duration

	// These are kept here so that a read allocates nothing.
	message unix.Msghdr
	vector  unix.Iovec
	control struct {
		head unix.Cmsghdr
		time unix.Timespec
	}
}

// watch makes the link read through a.
func (a *arrival) watch(l *link) error {
	l.arrival = a
	return os.NewSyscallError("setsockopt SO_TIMESTAMPNS", unix.SetsockoptInt(int(l.fd), unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1))
}

// read is like rawRead.
func (a *arrival) read(fd int, b []byte) (int, syscall.Errno) {
	a.vector.Base = unsafe.SliceData(b)
	a.vector.SetLen(len(b))
	a.message = unix.Msghdr{Iov: &a.vector, Iovlen: 1, Control: (*byte)(unsafe.Pointer(&a.control))}
	a.message.SetControllen(int(unsafe.Sizeof(a.control)))
	for {
		n, _, e := syscall.RawSyscall(unix.SYS_RECVMSG, uintptr(fd), uintptr(unsafe.Pointer(&a.message)), 0)
		if e == syscall.EINTR {
			continue
		}
		a.waited = 0
		if e == 0 && a.message.Controllen > 0 && a.control.head.Type == unix.SCM_TIMESTAMPNS {
			a.waited = max(0, time.Duration(time.Now().UnixNano()-a.control.time.Nano()))
		}
		return int(n), e
	}
}
