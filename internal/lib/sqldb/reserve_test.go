package sqldb

import (
	"path/filepath"
	"testing"
)

// SQLDB-5, on a simulated volume.
func TestFullVolumeCanStillDelete(t *testing.T) {
	path, volume := filepath.Join(t.TempDir(), "db"), int64(2<<20)
	free := func(string) (int64, error) { return volume - Size(path) - Size(path+"-wal"), nil }
	d, err := OpenDB(Options{Path: path, Synchronous: "OFF", FreeBytes: free}, func(d *DB) error {
		wantErr(t, "WAL", d.Writer.EnableWAL(), nil)
		return d.Writer.Script("CREATE TABLE meta (key TEXT PRIMARY KEY, value); CREATE TABLE t (x)")
	})
	wantErr(t, "open", err, nil)
	defer d.Close()
	write := func(statement string) error {
		wantErr(t, "begin", d.Begin(), nil)
		defer d.Writer.Rollback()
		err := d.Writer.Script(statement + "; COMMIT")
		if left, _ := free(""); left < 0 {
			t.Fatalf("the files exceed the volume by %d bytes", -left)
		}
		return err
	}
	const insert = "INSERT INTO t VALUES (randomblob(50000))"
	for err == nil {
		err = write(insert)
	}
	wantErr(t, "full", err, ErrDiskFull)
	wantErr(t, "delete", write("DELETE FROM t WHERE rowid < 3"), nil)
	wantErr(t, "reuse", write(insert), nil)
	wantErr(t, "probe", d.Probe(Schema{Meta: "meta"}, ProbeBytes, 0), ErrDiskFull)
	volume = 1 << 40
	wantErr(t, "probe with room", d.Probe(Schema{Meta: "meta"}, ProbeBytes, 0), nil)
}
