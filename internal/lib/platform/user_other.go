//go:build !linux

package platform

import "errors"

// AsUser would call f with the file access of another user. Only Linux has that.
func AsUser(Identity, func()) error { return errors.ErrUnsupported }
