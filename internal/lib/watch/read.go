package watch

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// MaxBytes bounds a file.
const MaxBytes = 8 << 20

// Causes of a failed [Read].
var (
	ErrKind = errors.New("not a regular file, so it cannot be reloaded")
	ErrSize = fmt.Errorf("longer than %d bytes (fixed limit)", MaxBytes)
)

// Read returns the contents of a regular file: a pipe cannot be reread and might
// never end. The error does not name the path.
func Read(path string) ([]byte, error) {
	text, err := read(path)
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err
	}
	return text, err
}

func read(path string) ([]byte, error) {
	// Without O_NONBLOCK opening a named pipe would wait for its writer.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read from
	if info, err := f.Stat(); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, ErrKind
	}
	text, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
	if len(text) > MaxBytes {
		return nil, ErrSize
	}
	return text, err
}
