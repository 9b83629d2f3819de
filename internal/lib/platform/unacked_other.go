//go:build !linux && !darwin

package platform

import "errors"

// UnackedBytes returns errors.ErrUnsupported.
func UnackedBytes(uintptr) (int, error) { return 0, errors.ErrUnsupported }
