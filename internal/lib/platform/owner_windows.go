package platform

import (
	"errors"
	"io/fs"
	"os"
)

// Owner returns -1, as os.Geteuid does on Windows.
func Owner(fs.FileInfo) int { return -1 }

// makeDir is only for root, which Windows does not have.
func makeDir(*os.Root, string) (*os.File, error) { return nil, errors.ErrUnsupported }
