//go:build !linux

package platform

// AwaitSignals does nothing here: only on Linux can Go wait for all of its threads.
func AwaitSignals() {}
