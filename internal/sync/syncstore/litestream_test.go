package syncstore

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

func TestWriterYieldsToLitestream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "sync.db")
		db, err := sqldb.Open(sqldb.Source(path, 0, "page_size(512)", "synchronous(OFF)", "wal_autocheckpoint(0)"))
		wantErr(t, "open", err, nil)
		defer db.Close()
		wantErr(t, "log", db.EnableWAL(), nil)
		var y lockYielder
		f := func(script string, want time.Duration) {
			t.Helper()
			wantErr(t, script, db.Script(script), nil)
			start := time.Now()
			y.yield(db)
			if got := time.Since(start); got != want {
				t.Errorf("after %s: paused for %v, want %v", script, got, want)
			}
		}
		f("CREATE TABLE backlog AS SELECT zeroblob(512 * 5000)", 0)
		f("CREATE TABLE _litestream_lock (id)", yieldTime)
		f("SELECT 'too soon'", 0)
		time.Sleep(yieldInterval)
		f("SELECT 'still behind'", yieldTime)
		time.Sleep(yieldInterval)
		f("PRAGMA wal_checkpoint(PASSIVE)", 0)
	})
}
