//go:build unix

package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

// InBackground reports whether reading a terminal would suspend this process, as it
// does a shell's background job.
func InBackground(terminal *os.File) bool {
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	own, _ := unix.Getpgid(0) // cannot fail for this process
	return err == nil && foreground != own
}
