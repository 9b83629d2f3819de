package testrelay

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// LockDatabase holds a database's write lock until unlock is called or the test ends.
func LockDatabase(tb testing.TB, path string) (unlock func()) {
	tb.Helper()
	db, err := sqldb.Open(sqldb.Source(path, poll.Patience))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = db.Close() })
	if err := db.Begin(); err != nil {
		tb.Fatal(err)
	}
	return db.Rollback
}
