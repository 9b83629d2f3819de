package sqldb

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Covers R4492 and R4493.
func TestReadingAheadKeepsItsBoundsAndTheLocks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "test.db")
	db, err := OpenDB(Options{Path: path, ErrClosed: os.ErrClosed, Synchronous: "OFF"}, func(d *DB) error {
		return errors.Join(d.Writer.Script("CREATE TABLE t AS SELECT zeroblob(5000000)"), d.Writer.EnableWAL())
	})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	size := Size(path)
	ended, end := context.WithCancel(t.Context())
	end()
	got := [...]int64{readFile(t.Context(), path, size, cacheRoom()), readFile(t.Context(), path, size, 3<<20), readFile(ended, path, size, size)}
	if want := [...]int64{size, 3 << 20, 0}; got != want {
		t.Errorf("read %d bytes ahead, want %d", got, want)
	}
	if err := Unused(path); !errors.Is(err, ErrInUse) {
		t.Errorf("the open database is not locked: %v", err)
	}
}
