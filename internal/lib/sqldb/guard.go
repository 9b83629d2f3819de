package sqldb

import (
	"fmt"
	"os"
)

// FileGuard detects that an open database was removed or replaced. Without it,
// a process could acknowledge writes for weeks and lose them all when it exits.
// Immutable.
type FileGuard struct {
	paths []string
	files []os.FileInfo
}

// NewFileGuard records the identity of the database at path and of its WAL,
// which exists as long as a connection is open.
func NewFileGuard(path string) (*FileGuard, error) {
	g := &FileGuard{paths: []string{path, path + "-wal"}}
	for _, path := range g.paths {
		f, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		g.files = append(g.files, f)
	}
	return g, nil
}

// Check returns ErrTakenAway unless both files are still where they were. It
// costs two calls of stat.
func (g *FileGuard) Check() error {
	for i, path := range g.paths {
		f, err := os.Stat(path)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrTakenAway, err)
		}
		if !os.SameFile(f, g.files[i]) {
			return fmt.Errorf("%w: %s is another file", ErrTakenAway, path)
		}
	}
	return nil
}
