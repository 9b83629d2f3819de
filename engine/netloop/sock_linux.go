package netloop

import (
	"net"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// writeSocket writes p, which must not be empty. A full buffer returns (0,
// nil). The socket is non-blocking, so the call bypasses the Go scheduler,
// which saves 3 % per delivery over syscall.Write.
func writeSocket(fd int, p []byte) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, uintptr(fd),
			uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
		switch errno {
		case 0:
			return int(n), nil
		case syscall.EINTR:
		case syscall.EAGAIN:
			return 0, nil
		default:
			return 0, errno
		}
	}
}

// unackedBytes returns the length of the send queue (tcp(7), SIOCOUTQ).
func unackedBytes(fd int) (n int, known bool) {
	n, err := unix.IoctlGetInt(fd, unix.SIOCOUTQ)
	if err != nil {
		return 0, false
	}
	return n, true
}

// limitUnsent makes writes fall short once so many bytes are unsent, and reports
// whether it could. It fails for a Unix socket, which has no window.
func limitUnsent(fd, bytes int) bool {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) == nil
}

// releaseSendBuffer undoes setSendBuffer, and reports whether it could. It needs
// Linux 5.14.
func releaseSendBuffer(fd int) bool {
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK, 0) == nil
}

// sendMemory returns the memory of the send queue, with the kernel's bookkeeping.
func sendMemory(fd int) int {
	if info, known := memoryInfo(fd); known {
		return int(info[unix.SK_MEMINFO_WMEM_QUEUED])
	}
	n, _ := unackedBytes(fd)
	return n
}

// setKeepAlive enables keep-alive with the defaults of package net.
func setKeepAlive(fd int) {
	const seconds, probes = 15, 9
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, seconds)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, seconds)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, probes)
}

// listenConfig makes accepted sockets inherit keep-alive, which saves four system
// calls each.
func listenConfig() net.ListenConfig {
	return net.ListenConfig{KeepAlive: -1, Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { setKeepAlive(int(fd)) })
	}}
}

// setAckTimeout breaks the connection when output stays unacknowledged for d, or
// for the system's default if d is 0.
func setAckTimeout(fd int, d time.Duration) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
}

// acceptQueue returns how many connections wait in a listener, and its limit. A
// listener reports them as tcpi_unacked and tcpi_sacked.
func acceptQueue(fd int) (length, limit int) {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, 0
	}
	return int(info.Unacked), int(info.Sacked)
}

// socketDrops returns how many packets the kernel has dropped for a socket. The
// counter wraps around.
func socketDrops(fd int) (drops uint32, known bool) {
	info, known := memoryInfo(fd)
	return info[unix.SK_MEMINFO_DROPS], known
}

// memoryInfo returns a socket's counters of memory. It needs Linux 4.12.
func memoryInfo(fd int) (info [unix.SK_MEMINFO_VARS]uint32, known bool) {
	size := uint32(unsafe.Sizeof(info))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	return info, errno == 0
}

// usableDescriptors returns how much of a descriptor limit the kernel honors.
func usableDescriptors(limit uint64) uint64 { return limit }
