package historystore

import (
	"io"
	"path/filepath"
	"testing"
)

// Covers R4550.
func TestCommandsReadAColdFileAhead(t *testing.T) {
	f := func(name string, times int64, want bool, command func(path, to string) error) {
		t.Run(name, func(t *testing.T) {
			l := open(t, testConfig(t))
			wantErr(t, add(l, event("a", 20)), nil)
			script(t, l, "CREATE TABLE ballast AS SELECT zeroblob(1000000)")
			wantErr(t, l.Close(), nil)
			to := filepath.Join(t.TempDir(), FileName)
			wantReadAhead(t, l.cfg.Path, times, want, func() error { return command(l.cfg.Path, to) })
		})
	}
	backup := func(path, to string) error { return Backup(t.Context(), path, to) }
	f("backup", 8, true, backup)
	f("mostly unused", 24, false, backup)
	f("stream", 8, true, func(path, _ string) error {
		_, err := Stream(t.Context(), path, io.Discard)
		return err
	})
	f("restore", 8, true, func(path, to string) error {
		_, err := Restore(t.Context(), path, to)
		return err
	})
}
