//go:build !linux

package platform

import "time"

// Loopback returns empty names: only Linux tells the boot and the network namespace.
func Loopback() (boot, network string) { return "", "" }

// Uptime returns zero, which means unknown.
func Uptime() time.Duration { return 0 }

// Device returns zero, which means unknown.
func Device(string) uint64 { return 0 }

// LocalFileSystem returns "", which means unknown.
func LocalFileSystem(string) string { return "" }
