//go:build !linux

package platform

import "os"

// UnreadBytes returns 0, because only Linux is known to tell a pipe's writer.
func UnreadBytes(*os.File) int { return 0 }
