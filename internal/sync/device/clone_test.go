package device

import (
	"os"
	"path/filepath"
	"testing"
)

// Overwriting the database keeps its inode, as a snapshot or a cloned disk does.
// Covers D16.
func TestRollbackLosesNoEdit(t *testing.T) {
	f := func(name string, edits, want map[string]string) {
		t.Run(name, func(t *testing.T) {
			in := newInstallations(t)
			d := in.create("laptop")
			put(t, d, "a", "0")
			in.ok(d.Close())
			path := filepath.Join(d.dir, databaseFile)
			backup, err := os.ReadFile(path)
			in.ok(err)
			d = in.open(d.dir)
			id := in.write(d, "a", "1")
			put(t, d, "b", "1")
			synced(t, d)
			in.ok(d.Close())
			in.ok(os.WriteFile(path, backup, 0o600))

			d = in.open(d.dir)
			for row, text := range edits {
				put(t, d, row, text)
			}
			in.converge(want, d)
			if in.write(d, "later", "3") == id {
				t.Errorf("the id is still %s", id)
			}
			in.wantNotices(1)
		})
	}
	type rows = map[string]string
	f("no edit", nil, rows{"a": "1", "b": "1"})
	f("other rows", rows{"c": "2", "d": "2"}, rows{"a": "1", "b": "1", "c": "2", "d": "2"})
	f("same row", rows{"a": "2"}, rows{"a": "2", "b": "1"})
	f("deletion", rows{"a": ""}, rows{"a": "", "b": "1"})
}
