package platform

import (
	"errors"
	"os"
	"unsafe"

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

// LockBytes locks a range of f, without waiting. The lock lasts until f is closed, and also
// holds against the other descriptors of this process.
func LockBytes(f *os.File, offset, length int64, exclusive bool) error {
	lock := unix.Flock_t{Type: unix.F_RDLCK, Start: offset, Len: length}
	if exclusive {
		lock.Type = unix.F_WRLCK
	}
	return os.NewSyscallError("fcntl", unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &lock))
}

// fiemap is the argument of FS_IOC_FIEMAP, with room for one extent.
// See https://docs.kernel.org/filesystems/fiemap.html.
type fiemap struct {
	start, length          uint64
	_, mapped, capacity, _ uint32
	_, _, _, _, _          uint64 // the extent's place and size
	extentFlags, _, _, _   uint32
}

const (
	fiemapRequest   = 0xc020660b
	extentDelayed   = 0x4
	extentUnwritten = 0x800
)

// isUnwritten reports whether the file system says that the disk has no data for a byte of f.
func isUnwritten(f *os.File, offset int64) bool {
	m := fiemap{start: uint64(offset), length: 1, capacity: 1}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fiemapRequest, uintptr(unsafe.Pointer(&m)))
	return errno == 0 && m.mapped == 1 && m.extentFlags&(extentDelayed|extentUnwritten) != 0
}
