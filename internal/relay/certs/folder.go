package certs

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// folder holds the files of one authority, which only their owner can read (R967).
type folder string

func (f folder) read(name string) ([]byte, error) { return os.ReadFile(filepath.Join(string(f), name)) }

// write replaces a file whole. What root writes gets the folder's owner (R1515).
func (f folder) write(name string, text []byte) error {
	if err := platform.MkdirOwned(string(f)); err != nil {
		return err
	}
	path := filepath.Join(string(f), name)
	part := filepath.Join(string(f), "."+rand.Text())
	file, err := platform.CreateOwned(part, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(part)
	_, err = file.Write(text)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return platform.Rename(part, path)
}
