//go:build !windows

package platform

import (
	"errors"
	"syscall"
)

// IsDiskFull reports whether a write has failed because the disk or a quota is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
