package sqldb

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestCopyKeepsAFileThatAppearsMeanwhile(t *testing.T) {
	dir := t.TempDir()
	c, err := Open(Source(filepath.Join(dir, "db"), 0))
	wantErr(t, "open", err, nil)
	defer c.Close()
	path := filepath.Join(dir, "copy")
	wantErr(t, "copy", c.CopyTo(t.Context(), path, dir, func() error { return os.WriteFile(path, []byte("x"), 0o600) }), fs.ErrExist)
	if Size(path) != 1 {
		t.Error("the file was overwritten")
	}
}
