package aepwsstore

import (
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Litestream may add its tables to a new file before the relay has added its own.
func TestLitestreamTablesAreNotForeign(t *testing.T) {
	c, err := sqldb.Open(sqldb.Source(filepath.Join(t.TempDir(), "new.db"), 0))
	wantErr(t, "open", err, nil)
	defer c.Close()
	wantErr(t, "create", c.Script("CREATE TABLE _litestream_seq (id INTEGER PRIMARY KEY, seq); CREATE TABLE _litestream_lock (id)"), nil)
	wantErr(t, "prepare", prepare(c), nil)
}
