//go:build !linux

package cmdtest

import (
	"syscall"
	"testing"
)

// Raise sends a signal to this process. Go can signal a single thread only on Linux.
func Raise(tb testing.TB, sig syscall.Signal) {
	tb.Helper()
	must(tb, syscall.Kill(syscall.Getpid(), sig))
}
