package cmdtest

import (
	"runtime"
	"syscall"
	"testing"
)

// Raise sends a signal to this process, and returns once the runtime has received it.
//
// It signals its own thread, which runs the handler before the call returns. With
// kill, another thread may get the signal after the test has stopped catching it.
// The signal then reaches the next test, or ends the process.
func Raise(tb testing.TB, sig syscall.Signal) {
	tb.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	must(tb, syscall.Tgkill(syscall.Getpid(), syscall.Gettid(), sig))
}
