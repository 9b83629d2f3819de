//go:build !linux

package platform

import "os"

// HasProcessLock returns false: only on Linux does Sluice use another kind of lock than the rest.
func HasProcessLock(*os.File) bool { return false }
