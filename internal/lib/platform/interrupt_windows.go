package platform

import (
	"os"

	"golang.org/x/sys/windows"
)

// DieOfInterrupt ends this process as an uncaught Ctrl-C does.
func DieOfInterrupt() {
	windows.ExitProcess(uint32(windows.STATUS_CONTROL_C_EXIT))
}

// InterruptJob does nothing: the status of [DieOfInterrupt] is all that a shell needs.
func InterruptJob(*os.File) {}
