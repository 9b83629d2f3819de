//go:build !linux

package platform

// RunInBackground does nothing here: only Linux has a nice value for each thread.
func RunInBackground() {}
