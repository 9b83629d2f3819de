//go:build !unix

package platform

import "os"

// InBackground reports false, because the system has no job control.
func InBackground(*os.File) bool { return false }
