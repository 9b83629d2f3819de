//go:build !linux

package platform

// Loopback returns empty names: only Linux tells the boot and the network namespace.
func Loopback() (boot, network string) { return "", "" }
