package sqldb

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// CopyTo writes a compact, temporary copy beside path and moves it there, never
// overwriting a file. Only the user may read it, since it may hold
// secrets. The copy is removed if ctx ends or the final verify fails. If it is
// in dataDir, it gets its directory's owner.
func (c *Conn) CopyTo(ctx context.Context, path, dataDir string, verify func() error) error {
	path, err := filepath.Abs(path) // "file:x" is a URI to SQLite
	if err != nil {
		return fmt.Errorf("store: backup: %w", err)
	}
	if err := Absent(path); err != nil {
		return err
	}
	f, err := createPart(path, dataDir)
	if err != nil {
		return fmt.Errorf("store: backup: %w", err)
	}
	part := f.Name()
	if err = errors.Join(f.Close(), platform.MakePrivate(part)); err == nil {
		_, err = c.conn.ExecContext(ctx, "VACUUM INTO ?", part)
		err = Classify(err)
	}
	for _, step := range []func() error{
		func() error { return platform.Sync(part) }, verify,
		func() error { return place(part, path) },
		func() error { return platform.Sync(filepath.Dir(path)) },
	} {
		if err == nil {
			err = step()
		}
	}
	if err != nil {
		return errors.Join(fmt.Errorf("store: backup: %w", err), removeIfThere(part))
	}
	return nil
}

// createPart creates the temporary file for a copy at path.
func createPart(path, dataDir string) (*os.File, error) {
	if !within(filepath.Dir(path), dataDir) {
		return os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.part")
	}
	return platform.CreateOwned(path+"."+rand.Text()[:10]+".part", 0o600)
}

// within reports whether the absolute path dir is parent or lies below it.
func within(dir, parent string) bool {
	want, err := os.Stat(parent)
	if err != nil {
		return false
	}
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	for ; ; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && os.SameFile(info, want) {
			return true
		}
		if dir == filepath.Dir(dir) {
			return false
		}
	}
}

// Absent returns an error if path exists, so that CopyTo would refuse it.
func Absent(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		if err == nil {
			err = fs.ErrExist
		}
		return fmt.Errorf("store: backup: %w: %s", err, path)
	}
	return nil
}

// place moves part to path. It uses a hard link, which cannot overwrite a file,
// and falls back to a rename on file systems without links.
func place(part, path string) error {
	err := os.Link(part, path)
	if err == nil {
		return platform.Remove(part)
	}
	if errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := Absent(path); err != nil {
		return err
	}
	return platform.Rename(part, path)
}

func removeIfThere(path string) error {
	if err := platform.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
