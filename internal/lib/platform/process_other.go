//go:build !linux

package platform

import "syscall"

// RunInBackground does nothing here: only Linux has a nice value for each thread.
func RunInBackground() {}

// Attached returns the attributes of an ordinary child process: only Linux can
// kill it when its parent dies.
func Attached() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
