package sqldb

import (
	"fmt"
	"os"
)

// FileGuard remembers which files a database has open. A process may write for
// weeks to one that somebody has removed or replaced, and all of it is gone when
// the process ends: what was acknowledged would be lost. Immutable.
type FileGuard struct {
	paths []string
	files []os.FileInfo
}

// NewFileGuard takes down the database at path and its write-ahead log, which
// SQLite keeps as long as a connection is open.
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
