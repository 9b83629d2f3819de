//go:build unix && !linux && !darwin

package netloop

import "time"

func unackedBytes(int) (n int, known bool) { return 0, false }

// limitUnsent reports false, so that streams get a fixed buffer.
func limitUnsent(int, int) bool { return false }

// setAckTimeout leaves a vanished peer to keep-alive and the system's timeouts.
func setAckTimeout(int, time.Duration) {}

// usableDescriptors returns how much of a descriptor limit the kernel honors.
func usableDescriptors(limit uint64) uint64 { return limit }
