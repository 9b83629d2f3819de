package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Identity is a user and its groups, of which the first is the primary one.
type Identity struct {
	User   int
	Groups []int
}

// CreateOwned creates a file that must not exist, and opens it for reading and
// writing. What root creates gets the owner of its directory (R1515).
//
// That owner may replace any name in the directory at any time. So the owner is
// read from the open directory and set on the open, new file, never through a path.
func CreateOwned(path string, mode fs.FileMode) (*os.File, error) {
	const flags = os.O_RDWR | os.O_CREATE | os.O_EXCL
	if os.Geteuid() != 0 {
		return os.OpenFile(path, flags, mode)
	}
	return inherit(path, func(dir *os.Root, name string) (*os.File, error) { return dir.OpenFile(name, flags, mode) })
}

// MkdirOwned is like os.MkdirAll with mode 0700. Each directory that root creates
// gets the owner of its parent, as with [CreateOwned].
func MkdirOwned(path string) error {
	path = filepath.Clean(path)
	_, err := os.Lstat(path)
	if os.Geteuid() != 0 || !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
		return os.MkdirAll(path, 0o700)
	}
	if err := MkdirOwned(filepath.Dir(path)); err != nil {
		return err
	}
	f, err := inherit(path, makeDir)
	if errors.Is(err, fs.ErrExist) { // another process was faster
		return os.MkdirAll(path, 0o700)
	} else if err != nil {
		return err
	}
	return f.Close()
}

// inherit opens path's directory, calls create in it, and gives the result its owner.
func inherit(path string, create func(dir *os.Root, name string) (*os.File, error)) (*os.File, error) {
	dir, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	info, err := dir.Stat(".")
	if err != nil {
		return nil, err
	}
	name := filepath.Base(path)
	f, err := create(dir, name)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		failed.Path = path
	}
	if err != nil || Owner(info) == 0 {
		return f, err
	}
	// Root may be unable to change owners, as in a container or on some file systems.
	err = CopyOwner(f, info)
	if err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return nil, errors.Join(err, f.Close(), dir.Remove(name))
	}
	return f, nil
}
