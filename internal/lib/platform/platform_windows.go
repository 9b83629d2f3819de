package platform

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
)

// Bounds of the wait for a reader, such as a virus scanner, to close a file.
const (
	inUseTimeout = 2 * time.Second
	inUseRetry   = 10 * time.Millisecond
)

func openLock(path string) (*os.File, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	name := path + ".lock"
	if info.IsDir() {
		name = filepath.Join(path, ".lock")
	}
	return os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
}

func tryLock(f *os.File, mode LockMode) error {
	flags := uint32(windows.LOCKFILE_FAIL_IMMEDIATELY)
	if mode == Exclusive {
		flags |= windows.LOCKFILE_EXCLUSIVE_LOCK
	}
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, new(windows.Overlapped))
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// Unlock releases the lock taken by Lock.
func Unlock(f *os.File) error {
	return windows.UnlockFileEx(windows.Handle(f.Fd()), 0, 1, 0, new(windows.Overlapped))
}

// Sync flushes a file to disk, or a directory if its file system can do that.
func Sync(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	// Flushing needs write access, and opening a directory needs backup semantics.
	f, err := os.OpenFile(path, os.O_WRONLY|windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if info.IsDir() {
		return nil
	}
	return err
}

// Rename is os.Rename, but waits briefly for readers of either file.
func Rename(from, to string) error {
	return retryInUse(func() error { return os.Rename(from, to) })
}

// Remove is os.Remove, but waits briefly for readers of the file.
func Remove(path string) error {
	return retryInUse(func() error { return os.Remove(path) })
}

func retryInUse(change func() error) error {
	for deadline := time.Now().Add(inUseTimeout); ; time.Sleep(inUseRetry) {
		err := change()
		inUse := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
		if !inUse || time.Now().After(deadline) {
			return err
		}
	}
}

// BrokenPipe reports whether a write failed because the reader has exited.
func BrokenPipe(err error) bool {
	return errors.Is(err, windows.ERROR_BROKEN_PIPE) || errors.Is(err, windows.ERROR_NO_DATA) ||
		errors.Is(err, windows.ERROR_PIPE_NOT_CONNECTED)
}

// ConnRefused reports whether a dial failed because nothing is listening.
func ConnRefused(err error) bool {
	return errors.Is(err, windows.WSAECONNREFUSED) || errors.Is(err, windows.ERROR_CONNECTION_REFUSED)
}

// EnableEscapes makes a console interpret escape sequences, and reports whether
// it does.
func EnableEscapes(f *os.File) bool {
	const escapes = windows.ENABLE_PROCESSED_OUTPUT | windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING
	console := windows.Handle(f.Fd())
	var mode uint32
	return windows.GetConsoleMode(console, &mode) == nil && windows.SetConsoleMode(console, mode|escapes) == nil
}

// Detached returns the attributes of a child process that outlives its parent
// and has no console.
func Detached() *windows.SysProcAttr {
	return &windows.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS | windows.CREATE_NEW_PROCESS_GROUP}
}

// CopyOwner does nothing: a new file inherits its directory's permissions.
func CopyOwner(*os.File, os.FileInfo) error { return nil }
