package platform

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// WriteFailure returns the error of a write to the disk that has failed since f was opened,
// synced or last asked. Any process may have written the data. It does no I/O.
func WriteFailure(f *os.File) error {
	const pastTheEnd = 1 << 40 // errors belong to the whole file, and no write here needs waiting for
	err := unix.SyncFileRange(int(f.Fd()), pastTheEnd, 1, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	if err == nil || errors.Is(err, errors.ErrUnsupported) || err == unix.EPERM || err == unix.EINVAL {
		return nil // some sandboxes refuse the call
	}
	return &os.PathError{Op: "write", Path: f.Name(), Err: err}
}
