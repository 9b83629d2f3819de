//go:build !linux

package platform

// RunInBackground does nothing here: the relay, which needs it, runs on Linux.
func RunInBackground() {}
