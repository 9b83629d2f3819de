package platform

import "golang.org/x/sys/unix"

// UnackedBytes returns how many of the bytes written to a socket its peer has yet to
// acknowledge (tcp(7), SIOCOUTQ).
func UnackedBytes(fd uintptr) (int, error) { return unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) }
