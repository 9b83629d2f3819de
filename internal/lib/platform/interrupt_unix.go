//go:build unix

package platform

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// deathTimeout bounds the wait for a signal that another thread receives.
const deathTimeout = 5 * time.Second

// DieOfInterrupt ends this process as an uncaught Ctrl-C does. It returns if the
// process cannot die of SIGINT, such as the first process of a container.
func DieOfInterrupt() {
	if os.Getpid() == 1 {
		return
	}
	signal.Reset(syscall.SIGINT)
	if err := syscall.Kill(os.Getpid(), syscall.SIGINT); err == nil {
		time.Sleep(deathTimeout)
	}
}

// InterruptJob sends SIGINT to this process's group if that is the terminal's
// foreground job, as Ctrl-C does unless the terminal is raw.
func InterruptJob(terminal *os.File) {
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	own, _ := unix.Getpgid(0) // cannot fail for this process
	if err == nil && foreground == own {
		_ = syscall.Kill(0, syscall.SIGINT) // a process may always signal itself
	}
}
