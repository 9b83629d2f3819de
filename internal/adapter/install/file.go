package install

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	maxFileBytes = 4 << 20
	maxPathSteps = 255 // missing directories and dangling links in one path
)

// file is a settings file as it was read.
type file struct {
	path    string // without symbolic links, so that writing keeps them
	missing int    // how many elements at the end of path do not exist
	mode    fs.FileMode
	text    string
}

func readFile(path string) (f file, err error) {
	f.mode = 0o600
	if f.path, f.missing, err = resolve(path, maxPathSteps); err != nil || f.missing > 0 {
		return f, err
	}
	info, err := os.Stat(f.path)
	switch {
	case err != nil:
		return f, err
	case !info.Mode().IsRegular():
		return f, errors.New("not a regular file")
	case info.Size() > maxFileBytes:
		return f, fmt.Errorf("the file is larger than %d bytes (fixed limit)", maxFileBytes)
	}
	text, err := os.ReadFile(f.path)
	f.mode, f.text = info.Mode(), string(text)
	return f, err
}

// resolve follows symbolic links, even to a file that does not exist yet.
func resolve(path string, steps int) (resolved string, missing int, err error) {
	resolved, err = filepath.EvalSymlinks(path)
	if !errors.Is(err, fs.ErrNotExist) || steps == 0 {
		return resolved, 0, err
	}
	dir, missing, err := resolve(filepath.Dir(path), steps-1)
	if err != nil {
		return "", 0, err
	}
	if link, err := os.Readlink(path); err == nil {
		if !filepath.IsAbs(link) {
			link = filepath.Join(dir, link)
		}
		return resolve(link, steps-1)
	}
	return filepath.Join(dir, filepath.Base(path)), missing + 1, nil
}

// write replaces the file's content and keeps its mode.
func (f file) write(text string) error {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	if err := client.WriteFile(f.path, []byte(text)); err != nil {
		return err
	}
	if info, err := os.Stat(f.path); err != nil || info.Mode() == f.mode {
		return err
	}
	return os.Chmod(f.path, f.mode)
}

// remove deletes the file, and up to dirs directories above it if they are
// empty.
func (f file) remove(dirs int) error {
	err := platform.Remove(f.path)
	for dir := filepath.Dir(f.path); dirs > 0 && os.Remove(dir) == nil; dirs-- {
		dir = filepath.Dir(dir)
	}
	return err
}
