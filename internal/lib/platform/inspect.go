package platform

import (
	"errors"
	"strings"
)

// ErrNoProcess means that no process with an ID runs.
var ErrNoProcess = errors.New("no such process")

// Process describes a running process.
type Process struct {
	Parent int
	// Start differs between processes that had the same ID, also across a reboot.
	// What follows an "@" names the namespace in which the ID is valid.
	Start string
}

// ProcessEnded reports whether the process with this ID and Start has certainly
// ended. It is false for a process that the caller cannot see.
func ProcessEnded(pid int, start string) bool {
	if !ProcessVisible(start) {
		return false
	}
	p, err := InspectProcess(pid)
	return errors.Is(err, ErrNoProcess) || (err == nil && p.Start != start)
}

// ProcessVisible reports whether a process with this Start is of the caller's namespace.
func ProcessVisible(start string) bool {
	_, namespace, _ := strings.Cut(start, "@")
	return namespace == processNamespace()
}
