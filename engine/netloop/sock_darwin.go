package netloop

import (
	"time"

	"golang.org/x/sys/unix"
)

// unackedBytes returns the length of the send queue (getsockopt(2), SO_NWRITE).
func unackedBytes(fd int) (n int, known bool) {
	n, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_NWRITE)
	if err != nil {
		return 0, false
	}
	return n, true
}

// limitUnsent makes a socket unwritable while its unsent data exceeds the given number of
// bytes (TCP_NOTSENT_LOWAT), and reports whether it could. It fails for a Unix socket,
// which has no TCP window. Unlike Linux, macOS may still accept a write beyond the limit,
// up to the buffer that it has chosen.
func limitUnsent(fd, bytes int) bool {
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) == nil
}

// setAckTimeout breaks the connection when retransmissions stay unacknowledged
// for d, or for the system's default if d is 0.
func setAckTimeout(fd int, d time.Duration) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, int(d.Seconds()))
}

// usableDescriptors returns how much of a descriptor limit the kernel honors. The
// hard limit is usually "unlimited", which it is not.
func usableDescriptors(limit uint64) uint64 {
	most, err := unix.SysctlUint32("kern.maxfilesperproc")
	if err != nil {
		most = 10240 // OPEN_MAX
	}
	return min(limit, uint64(most))
}
