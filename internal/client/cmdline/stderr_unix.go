//go:build unix

package cmdline

import (
	"log"
	"os"
	"syscall"
)

// ProtectStderr makes a write to a closed standard error fail instead of ending
// the process. Call it first in main.
//
// Go ends a program with SIGPIPE only for writes to descriptors 1 and 2 (see
// package os/signal), so os.Stderr is replaced by a duplicate. Ignoring the
// signal instead would also keep "command | head" from ending quietly.
func ProtectStderr() {
	fd, err := syscall.Dup(syscall.Stderr)
	if err != nil {
		return // out of descriptors: the original still serves to report that
	}
	syscall.CloseOnExec(fd)
	originalStderr = os.Stderr
	os.Stderr = os.NewFile(uintptr(fd), originalStderr.Name())
	log.SetOutput(os.Stderr)
}

// originalStderr keeps the garbage collector from closing descriptor 2, to which
// the runtime writes crash reports.
var originalStderr *os.File
