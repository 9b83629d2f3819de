package platform

import (
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// backgroundNice gets a tenth of a core that an ordinary thread also wants.
const backgroundNice = 10

// RunInBackground lowers the calling goroutine's CPU priority, if permitted. The
// goroutine keeps its thread, which ends with it: raising the priority again
// would need privileges.
func RunInBackground() {
	runtime.LockOSThread()
	_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), backgroundNice)
}

// Attached returns the attributes of a child process that is killed when its
// parent dies.
func Attached() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
