package platform

import (
	"encoding/binary"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"
)

const stateZombie = 5 // SZOMB in sys/proc.h

func processNamespace() string { return "" }

// InspectProcess describes a process. A zombie counts as ErrNoProcess.
func InspectProcess(pid int) (Process, error) {
	found, err := unix.SysctlKinfoProcSlice("kern.proc.pid", pid)
	if err != nil {
		return Process{}, err
	}
	if len(found) == 0 || found[0].Proc.P_stat == stateZombie {
		return Process{}, ErrNoProcess
	}
	start := found[0].Proc.P_starttime
	return Process{Parent: int(found[0].Eproc.Ppid), Start: fmt.Sprintf("%d.%06d", start.Sec, start.Usec)}, nil
}

// ProcessArgs returns the command line of a process, or nil.
func ProcessArgs(pid int) []string {
	// The number of arguments precedes the program's path, the arguments and the
	// environment.
	text, _ := unix.SysctlRaw("kern.procargs2", pid)
	if len(text) < 4 {
		return nil
	}
	words := strings.FieldsFunc(string(text[4:]), func(r rune) bool { return r == 0 })
	end := min(int(binary.NativeEndian.Uint32(text))+1, len(words))
	return words[min(1, end):end]
}
