package platform

import (
	"errors"
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

// ParentEnded reports whether the process that started this one has ended.
func ParentEnded() bool {
	_, err := InspectProcess(os.Getppid()) // Windows gives an orphan no new parent
	return errors.Is(err, ErrNoProcess)
}

// Values of ntifs.h.
const (
	filePipeLocalInformation = 24
	filePipeClosingState     = 4
)

// ReaderGone reports whether f is a pipe whose other end is closed.
func ReaderGone(f *os.File) bool {
	var info struct { // FILE_PIPE_LOCAL_INFORMATION
		_     [8]uint32
		state uint32
		_     uint32
	}
	var status windows.IO_STATUS_BLOCK
	buffer := (*byte)(unsafe.Pointer(&info))
	err := windows.NtQueryInformationFile(windows.Handle(f.Fd()), &status, buffer, uint32(unsafe.Sizeof(info)), filePipeLocalInformation)
	return err == nil && info.state == filePipeClosingState
}

// IsFIFO reports false, because no pipe gets a new reader without its writer's help.
func IsFIFO(*os.File) bool { return false }
