//go:build unix

package platform

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

func openLock(path string) (*os.File, error) { return os.Open(path) }

func tryLock(f *os.File, mode LockMode) error {
	how := syscall.LOCK_SH
	if mode == Exclusive {
		how = syscall.LOCK_EX
	}
	err := syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) || errors.Is(err, syscall.EINTR) {
		return ErrLocked
	}
	return err
}

// Unlock releases the lock taken by Lock.
func Unlock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }

// Sync flushes a file or directory to disk.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// Rename is os.Rename. On Windows it waits for readers of either file.
func Rename(from, to string) error { return os.Rename(from, to) }

// Remove is os.Remove. On Windows it waits for readers of the file.
func Remove(path string) error { return os.Remove(path) }

// MakePrivate denies other users access to a file or directory that was just
// created with mode 0600 or 0700. On Unix the mode has already done that.
func MakePrivate(string) error { return nil }

// Exposure says why other users can access a file and how to fix that. It
// returns "" for a private file.
func Exposure(path string) (string, error) {
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&0o077 == 0 {
		return "", err
	}
	return fmt.Sprintf("has mode %04o; run chmod 600 on it", info.Mode().Perm()), nil
}

// BrokenPipe reports whether a write failed because the reader has exited.
func BrokenPipe(err error) bool { return errors.Is(err, syscall.EPIPE) }

// ConnRefused reports whether a dial failed because nothing is listening.
func ConnRefused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

// EnableEscapes makes a terminal interpret escape sequences, and reports whether
// it does. Unix terminals always do.
func EnableEscapes(*os.File) bool { return true }

// Detached returns the attributes of a child process that outlives its parent
// and gets no signals from the parent's terminal.
func Detached() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

// CopyOwner gives f the owner and group of another file.
func CopyOwner(f *os.File, other os.FileInfo) error {
	stat, ok := other.Sys().(*syscall.Stat_t)
	if !ok {
		return errors.ErrUnsupported
	}
	return f.Chown(int(stat.Uid), int(stat.Gid))
}
