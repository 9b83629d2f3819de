package platform

import (
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// AwaitSignals returns once the runtime has received every SIGINT and SIGTERM that
// was sent before the call. It stops all goroutines for a moment.
//
// The kernel gives a signal to one thread. On a busy machine that thread may wait
// for a core while the others finish the program, which then never learns of the
// signal. There are two places where it can wait, and one step for each.
func AwaitSignals() {
	takePendingSignals()

	// A thread may have taken a signal without having run its handler yet. The runtime
	// makes each thread do this call in another handler, which must wait for the first.
	// A program that is linked with C refuses the call, and keeps this smaller risk.
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_GETPID, 0, 0, 0)
}

// takePendingSignals handles the signals that no thread has taken yet. A thread that
// unblocks a pending signal gets it before the call returns: see sigprocmask(3p).
func takePendingSignals() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	var signals, before unix.Sigset_t
	signals.Val[0] = 1<<(unix.SIGINT-1) | 1<<(unix.SIGTERM-1)
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &signals, &before); err == nil {
		_ = unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil) // cannot fail if the first call did not
	}
}
