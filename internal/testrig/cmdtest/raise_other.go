//go:build !linux

package cmdtest

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
)

// Raise sends a signal to this process, and returns once the runtime has received it.
// It catches the signal too, so only on Linux does an uncaught one end the test.
func Raise(tb testing.TB, sig syscall.Signal) {
	tb.Helper()
	received := make(chan os.Signal, 1)
	signal.Notify(received, sig)
	defer signal.Stop(received)
	must(tb, syscall.Kill(syscall.Getpid(), sig))
	<-received
}
