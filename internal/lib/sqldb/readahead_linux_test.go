package sqldb

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Covers R4492, R4493 and R4551.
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
	// The walk gets 1 MiB further at each look, and ends after 3 MiB.
	walking, stop := context.WithCancel(t.Context())
	defer stop()
	var walked int64
	paced := readBackwards(walking, path, func() int64 {
		if walked == 3<<20 {
			stop()
			return walked
		}
		walked += 1 << 20
		return walked
	})
	whole := readBackwards(t.Context(), path, func() int64 { return size })
	if paced != adviceBytes || whole != size {
		t.Errorf("read %d and %d bytes backwards, want %d and %d", paced, whole, adviceBytes, size)
	}
	if err := db.Writer.CheckIntegrity(t.Context()); err != nil {
		t.Error(err)
	}
	if err := Unused(path); !errors.Is(err, ErrInUse) {
		t.Errorf("the open database is not locked: %v", err)
	}
}
