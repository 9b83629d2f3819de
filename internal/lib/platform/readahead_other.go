//go:build !linux

package platform

import (
	"errors"
	"os"
)

// WillNeed fails: files are read ahead only on Linux.
func WillNeed(*os.File, int64, int64) error { return errors.ErrUnsupported }

// FetchedBytes returns 0, which means that the kernel does not count.
func FetchedBytes() int64 { return 0 }

// MachineBytes returns 0, which means unknown.
func MachineBytes() int64 { return 0 }

// ReadBytes returns 0, which means that the kernel does not count.
func ReadBytes() int64 { return 0 }
