//go:build unix

package cmdline

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A script may open a named pipe anew for each read. Covers R2436.
func TestOnlyAnUnnamedPipeEndsWithItsReader(t *testing.T) {
	for name, c := range map[string]struct {
		open func(*testing.T) (r, w *os.File, err error)
		ends bool
	}{
		"unnamed": {func(*testing.T) (r, w *os.File, err error) { return os.Pipe() }, true},
		"named":   {namedPipe, false},
	} {
		t.Run(name, func(t *testing.T) {
			syscall.ForkLock.RLock() // no child may get a copy of the reading end
			r, w, err := c.open(t)
			_ = r.Close()
			syscall.ForkLock.RUnlock()
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = w.Close() }()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := (&Env{Stdout: w}).UntilReaderGone(t.Context())
				defer cancel()
				time.Sleep(2 * orphanInterval)
				if ended := ctx.Err() != nil; ended != c.ends {
					t.Errorf("ended: %t", ended)
				}
			})
		})
	}
}

func namedPipe(t *testing.T) (r, w *os.File, err error) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		return nil, nil, err
	}
	if r, err = os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0); err != nil {
		return nil, nil, err
	}
	w, err = os.OpenFile(path, os.O_WRONLY, 0)
	return r, w, err
}
