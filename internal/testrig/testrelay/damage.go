package testrelay

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// LosePage zeroes a page of a database that nobody has open: in the order of its tree, the
// last that meets a condition on SQLite's table dbstat.
func LosePage(t testing.TB, path, condition string) {
	t.Helper()
	c, err := sqldb.Open(sqldb.Source(path, 0))
	if err != nil {
		t.Fatal(err)
	}
	var number, size int64
	err = c.Row("SELECT pageno, pgsize FROM dbstat WHERE "+condition+" ORDER BY path DESC", nil, &number, &size)
	if err := errors.Join(err, c.Close()); err != nil {
		t.Fatalf("find a page with %s: %v", condition, err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(make([]byte, size), (number-1)*size)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// NeedSQLiteShell skips the test unless sqlite3 is installed.
func NeedSQLiteShell(t testing.TB) {
	t.Helper()
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("this test needs sqlite3")
	}
}
