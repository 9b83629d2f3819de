package platform

import (
	"errors"
	"strconv"
	"unsafe"

	"golang.org/x/sys/windows"
)

func processNamespace() string { return "" }

// InspectProcess describes a process. One that has exited counts as
// ErrNoProcess, even while a handle to it is open.
func InspectProcess(pid int) (Process, error) {
	h, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION|windows.SYNCHRONIZE, false, uint32(pid))
	if errors.Is(err, windows.ERROR_INVALID_PARAMETER) {
		err = ErrNoProcess
	}
	if err != nil {
		return Process{}, err
	}
	defer func() { _ = windows.CloseHandle(h) }()
	if event, _ := windows.WaitForSingleObject(h, 0); event == windows.WAIT_OBJECT_0 {
		return Process{}, ErrNoProcess
	}
	var created, exited, kernel, user windows.Filetime
	var info windows.PROCESS_BASIC_INFORMATION
	err = errors.Join(
		windows.GetProcessTimes(h, &created, &exited, &kernel, &user),
		windows.NtQueryInformationProcess(h, windows.ProcessBasicInformation, unsafe.Pointer(&info), uint32(unsafe.Sizeof(info)), nil),
	)
	return Process{Parent: int(info.InheritedFromUniqueProcessId), Start: strconv.FormatInt(created.Nanoseconds(), 10)}, err
}

// ProcessArgs returns the command line of a process, or nil.
func ProcessArgs(pid int) []string {
	h, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, uint32(pid))
	if err != nil {
		return nil
	}
	defer func() { _ = windows.CloseHandle(h) }()
	var line struct {
		windows.NTUnicodeString
		text [1 << 15]uint16 // the longest command line
	}
	if windows.NtQueryInformationProcess(h, windows.ProcessCommandLineInformation, unsafe.Pointer(&line), uint32(unsafe.Sizeof(line)), nil) != nil {
		return nil
	}
	args, _ := windows.DecomposeCommandLine(windows.UTF16ToString(line.text[:line.Length/2]))
	return args
}
