//go:build !linux && !darwin && !freebsd && !windows

package platform

import "errors"

// FreeBytes is not available on this system.
func FreeBytes(string) (int64, error) { return 0, errors.ErrUnsupported }
