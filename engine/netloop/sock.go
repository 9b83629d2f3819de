package netloop

import (
	"errors"
	"net/netip"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// readSocket reads available input. It returns (0, nil) if there is none, and
// also at EOF, which the reactor detects by itself.
func readSocket(fd int, p []byte) (int, error) {
	n, err := unix.Read(fd, p)
	if err == unix.EAGAIN || err == unix.EINTR {
		err = nil
	}
	return max(n, 0), err
}

// hungUp reports whether a connection has ended in both directions, without consuming
// its input or its error. It first asks for the peer's address, because poll(2) on
// macOS cannot tell: it reports a hang-up only if events are requested, and then
// reports a half-close as a hang-up too.
func hungUp(fd int) bool {
	if _, err := unix.Getpeername(fd); err == unix.ENOTCONN || err == unix.EINVAL {
		return true
	}
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd)}}, 0) // Linux remembers a Unix socket's peer
	return n > 0
}

func isWritable(fd uintptr) bool {
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
	return n != 0
}

func setSendBuffer(fd, bytes int) {
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUF, bytes)
}

// localAddr returns the address that a TCP socket is bound to, the zero value
// for others.
func localAddr(fd int) netip.AddrPort {
	sa, err := unix.Getsockname(fd)
	if err != nil {
		return netip.AddrPort{}
	}
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), uint16(sa.Port))
	case *unix.SockaddrInet6:
		addr := netip.AddrFrom16(sa.Addr).Unmap()
		if sa.ZoneId != 0 && addr.Is6() {
			addr = addr.WithZone(strconv.FormatUint(uint64(sa.ZoneId), 10))
		}
		return netip.AddrPortFrom(addr, uint16(sa.Port))
	}
	return netip.AddrPort{}
}

// setReset makes the coming close send a RST (socket(7), SO_LINGER).
func setReset(fd int) {
	_ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
}

func shutdownWrite(fd int) { _ = unix.Shutdown(fd, unix.SHUT_WR) }

// discardInput reads away what has arrived, at most about limit bytes, and
// returns how much that was and whether the peer has finished sending. It does
// not block.
func discardInput(fd int, scratch []byte, limit int) (n int, finished bool) {
	for n < limit {
		k, err := unix.Read(fd, scratch)
		switch {
		case err == unix.EINTR:
			continue
		case err == unix.EAGAIN:
			return n, false
		case err != nil || k <= 0:
			return n, true
		}
		n += k
	}
	return n, false
}

func duplicate(fd int) (int, error) {
	return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
}

// acceptNow accepts one connection that is waiting, or fails.
func acceptNow(fd int) (int, error) {
	syscall.ForkLock.RLock() // macOS has no accept4
	defer syscall.ForkLock.RUnlock()
	n, _, err := unix.Accept(fd)
	if err != nil {
		return 0, err
	}
	unix.CloseOnExec(n)
	if err = unix.SetNonblock(n, true); err != nil {
		closeDescriptor(n)
	}
	return n, err
}

func closeDescriptor(fd int) { _ = unix.Close(fd) }

// openSpare opens a placeholder descriptor.
func openSpare() (int, error) {
	return unix.Open("/dev/null", unix.O_RDONLY|unix.O_CLOEXEC, 0)
}

// exhausted reports whether accept ran out of descriptors or kernel memory
// (accept(2)). The only remedy is to wait.
func exhausted(err error) bool {
	for _, e := range [...]unix.Errno{unix.EMFILE, unix.ENFILE, unix.ENOBUFS, unix.ENOMEM} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
