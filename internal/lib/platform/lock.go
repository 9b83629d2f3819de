package platform

import (
	"errors"
	"os"
	"time"
)

// LockMode says whether others may hold a lock at the same time.
type LockMode int

// The modes of a lock.
const (
	Shared LockMode = iota
	Exclusive
)

const lockRetry = 500 * time.Microsecond

// ErrLocked means that someone else holds a lock.
var ErrLocked = errors.New("locked by another process")

// Lock locks a file that nobody reads or writes, or returns ErrLocked after the
// timeout. The lock also excludes other opens of the file in this process, and
// ends with the process.
func Lock(f *os.File, mode LockMode, timeout time.Duration) error {
	for deadline := time.Now().Add(timeout); ; time.Sleep(lockRetry) {
		if err := tryLock(f, mode); !errors.Is(err, ErrLocked) || !time.Now().Before(deadline) {
			return err
		}
	}
}

// LockPath is Lock for any existing file or directory, which can still be read,
// written and removed.
func LockPath(path string, mode LockMode, timeout time.Duration) (unlock func(), err error) {
	f, err := openLock(path)
	if err != nil {
		return nil, err
	}
	if err := Lock(f, mode, timeout); err != nil {
		_ = f.Close()
		return nil, err
	}
	return func() { _, _ = Unlock(f), f.Close() }, nil
}
