package sqldb

import (
	"errors"
	"path/filepath"
	"testing"
	"time"
)

func TestEveryWatchSeesEveryCommit(t *testing.T) {
	const readers = 3
	path := filepath.Join(t.TempDir(), "watched.db")
	o := Options{Path: path, Busy: time.Second, Readers: readers, Synchronous: "OFF", ErrClosed: errors.New("closed")}
	db, err := OpenDB(o, func(db *DB) error { return db.Writer.Script("PRAGMA journal_mode = WAL; CREATE TABLE t (n)") })
	wantErr(t, "open", err, nil)
	other := open(t, path)
	first, second := db.Watch(), db.Watch()

	// Each round begins on another read connection.
	for round := range 2 * readers {
		for range readers + round {
			first.Changed()
		}
		second.Changed()
		if first.Changed() || second.Changed() {
			t.Fatalf("round %d: a change without a commit", round)
		}
		writer := []*Conn{db.Writer, other}[round%2]
		wantErr(t, "insert", writer.Exec("INSERT INTO t VALUES (1)"), nil)
		if round >= readers {
			wantErr(t, "truncate", db.TruncateWAL(), nil)
		}
		for range readers { // neither a read nor another watch may use the change up
			wantErr(t, "read", db.Read(func(c *Conn) error { return c.Script("SELECT * FROM t") }), nil)
		}
		if !first.Changed() {
			t.Fatalf("round %d: the first watch misses the commit", round)
		}
		for range readers {
			first.Changed()
		}
		if !second.Changed() {
			t.Fatalf("round %d: the second watch misses the commit", round)
		}
	}

	if !db.Watch().Changed() {
		t.Error("a new watch reports no change")
	}
	wantErr(t, "close", db.Close(), nil)
	if !second.Changed() {
		t.Error("an error counts as no change")
	}
}
