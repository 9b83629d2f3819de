//go:build !linux

package platform

import (
	"errors"
	"os"
)

// WriteFailure returns nil: only Linux reports a failed write to each descriptor.
func WriteFailure(*os.File) error { return nil }

// LockBytes fails: only Linux has locks that belong to a descriptor.
func LockBytes(*os.File, int64, int64, bool) error { return errors.ErrUnsupported }

func isUnwritten(*os.File, int64) bool { return false }
