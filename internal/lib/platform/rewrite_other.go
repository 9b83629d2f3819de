//go:build !linux

package platform

import "os"

// WriteFailure returns nil: only Linux reports a failed write to each descriptor.
func WriteFailure(*os.File) error { return nil }
