package main

import (
	"os"
	"syscall"
)

// shiftClocks makes the runtime add the number of seconds at offset to each reading
// of the wall clock and the monotonic clock. So timers fire when that number rises.
//
//go:noescape
func shiftClocks(offset *byte)

// The test and its relays share the offset through a mapped file.
func init() {
	file, err := os.Open(os.Getenv("TEST_CLOCK_FILE"))
	if err != nil {
		panic(err)
	}
	defer file.Close()
	shared, err := syscall.Mmap(int(file.Fd()), 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	shiftClocks(&shared[0])
}
