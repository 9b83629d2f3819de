package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

// UnreadBytes returns how many bytes wait in the pipe f, also after its reader has gone
// (pipe(7), FIONREAD). It returns 0 for any other file.
func UnreadBytes(f *os.File) (unread int) {
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return 0
	}
	conn, err := f.SyscallConn()
	if err != nil {
		return 0
	}
	_ = conn.Control(func(fd uintptr) { // fails only if f is closed
		n, _ := unix.IoctlGetUint32(int(fd), unix.TIOCINQ) // another name of FIONREAD; a failure gives 0
		unread = int(n)
	})
	return unread
}
