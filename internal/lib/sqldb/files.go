package sqldb

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// Size is a file's size in bytes, 0 when there is none.
func Size(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// Exists reports whether there is a database to open. An empty file, which a
// full disk leaves behind, does not count.
func Exists(path string) (bool, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && (!info.Mode().IsRegular() || info.Size() > 0), err
}

// unusedWait is how long Unused waits for other processes to close the
// database: an operator's query ends soon, a relay does not.
const unusedWait = time.Second

// Unused returns ErrInUse if another process has the database open. Every
// connection holds a shared lock for its lifetime.
func Unused(path string) error {
	c, err := Open(Source(path, unusedWait, "locking_mode(EXCLUSIVE)"))
	if err == nil {
		err = errors.Join(c.Script("BEGIN IMMEDIATE; ROLLBACK"), c.Close())
	}
	if errors.Is(err, ErrBusy) {
		return fmt.Errorf("%w: %s", ErrInUse, path)
	}
	return err
}

// Create makes an empty database unless the file exists; opening it reports any
// error. It gets its directory's owner, which SQLite passes on to its own files.
func Create(path string, mode fs.FileMode) {
	if f, err := platform.CreateOwned(path, mode); err == nil {
		_ = f.Close() // nothing was written
	}
}

// MakeDir creates path and its parents with mode 0700, and syncs the new
// directory entries: a database is durable only if its directory is.
func MakeDir(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	var named []string // directories that get a new entry
	for at := path; ; at = filepath.Dir(at) {
		_, err := os.Stat(at)
		if !errors.Is(err, fs.ErrNotExist) || at == filepath.Dir(at) {
			break // it exists, or MkdirOwned reports the error
		}
		named = append(named, filepath.Dir(at))
	}
	if err := platform.MkdirOwned(path); err != nil {
		return err
	}
	if len(named) > 0 {
		if err := platform.MakePrivate(path); err != nil {
			return err
		}
	}
	for _, dir := range named {
		if err := platform.Sync(dir); err != nil {
			return err
		}
	}
	return nil
}
