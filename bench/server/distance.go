package server

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// Distance makes a server's surroundings as slow as they are in a cloud.
type Distance struct {
	// Sync is added to each fsync and fdatasync. It needs strace.
	Sync time.Duration
}

// String describes the distance, and is empty without any.
func (d Distance) String() string {
	if d.Sync == 0 {
		return ""
	}
	return fmt.Sprintf("a sync takes %v more", d.Sync)
}

// applyDistance changes the server's command line.
func (s *Server) applyDistance() error {
	delay := cmp.Or(s.Spec.Distance.Sync, s.options.Distance.Sync)
	if delay == 0 {
		return nil
	}
	for _, program := range []string{"strace", s.args[0]} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%w: %s is not installed", ErrUnavailable, program)
		}
	}
	// With -D the server stays our child, so its CPU clock and its signals are the usual ones.
	// The filter lets all other system calls run at full speed.
	s.args = append([]string{
		"strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=fsync,fdatasync", "-e", "signal=none",
		"-e", fmt.Sprint("inject=fsync,fdatasync:delay_exit=", delay.Microseconds()),
	}, s.args...)
	return nil
}
