package historystore

import (
	"path/filepath"
	"strings"
	"testing"
)

// Covers R3010 and R852.
func TestBackupAndRestoreCountTheRows(t *testing.T) {
	// refusal is part of the backup's error, or empty. A restore refuses only missing rows.
	f := func(change, refusal string) {
		t.Helper()
		cfg := testConfig(t)
		l := limited(t, cfg, 6000)
		write(t, l, "bbgggggggg") // the trims leave a hole after the rows of b
		script(t, l, change)
		err := Backup(t.Context(), cfg.Path, filepath.Join(t.TempDir(), "backup"))
		if Damaged(err) != (refusal != "") || (err != nil && !strings.Contains(err.Error(), refusal)) {
			t.Errorf("%s: the backup says %v, want %q", change, err, refusal)
		}
		_, err = Restore(t.Context(), cfg.Path, testConfig(t).Path)
		if Damaged(err) != strings.Contains(refusal, "lacks") {
			t.Errorf("%s: the restore says %v", change, err)
		}
	}
	f("SELECT 1", "")
	f("DELETE FROM batches WHERE number = 2", "lacks 1000 bytes")
	f("DELETE FROM batches WHERE number = 9", "lacks 1 of its batches")
	f("UPDATE batches SET number = 11 WHERE number = 10", "lacks 1 of its batches")
	f("UPDATE batches SET parts = x'00' WHERE number = 1", "row 1 of the table batches has a wrong checksum")
}
