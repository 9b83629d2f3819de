package platform

import "golang.org/x/sys/unix"

// UnackedBytes returns how many of the bytes written to a socket its peer has yet to
// acknowledge (getsockopt(2), SO_NWRITE).
func UnackedBytes(fd uintptr) (int, error) {
	return unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_NWRITE)
}
