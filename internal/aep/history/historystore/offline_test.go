package historystore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// export returns the sessions of a file's events, and its gaps.
func export(t *testing.T, path string) (text string) {
	t.Helper()
	f, err := OpenFile(path)
	wantErr(t, err, nil)
	_, err = history.Export(t.Context(), f, history.Selection{}, func(r *history.Record) error {
		text += r.Session
		return nil
	}, func(why history.Gap, batch uint64) { text += fmt.Sprintf("(%s %d)", why, batch) })
	wantErr(t, errors.Join(err, f.Close()), nil)
	return text
}

// Covers R850.
func TestExportObeysDeletionsAndPassesDamage(t *testing.T) {
	l := open(t, testConfig(t))
	stopUpkeep(l) // the deleted events stay in the file
	for _, session := range "abcde" {
		wantErr(t, add(l, event(string(session), 20)), nil)
	}
	wantErr(t, errors.Join(add(l, event("a", 20)), add(l, marker("a")), add(l, event("a", 20))), nil)
	script(t, l, "DELETE FROM batches WHERE number = 3; UPDATE batches SET parts = x'00' WHERE number = 5")
	if got := export(t, l.cfg.Path); got != "b(damaged 3)d(damaged 5)a" {
		t.Errorf("exported %s", got)
	}
}

// Covers R851 and R852.
func TestRestoreMarksTheLoss(t *testing.T) {
	l, backup := open(t, testConfig(t)), filepath.Join(t.TempDir(), "backup")
	wantErr(t, errors.Join(add(l, event("a", 20), event("x", 20)), Backup(t.Context(), l.cfg.Path, backup), add(l, event("b", 20))), nil)
	wantErr(t, Backup(t.Context(), l.cfg.Path, backup), fs.ErrExist)
	_, err := Restore(t.Context(), backup, l.cfg.Path)
	wantErr(t, err, sqldb.ErrInUse)

	// A crash leaves a WAL, which must not be applied to the restored file.
	crashed := testConfig(t)
	wantErr(t, os.CopyFS(filepath.Dir(crashed.Path), os.DirFS(filepath.Dir(l.cfg.Path))), nil)
	damaged := testConfig(t)
	wantErr(t, os.CopyFS(filepath.Dir(damaged.Path), os.DirFS(filepath.Dir(l.cfg.Path))), nil)
	wantErr(t, errors.Join(os.Remove(damaged.Path+"-wal"), os.WriteFile(damaged.Path, bytes.Repeat([]byte("damage"), 1000), 0o600)), nil)
	for _, cfg := range []Config{crashed, damaged, testConfig(t)} {
		boot, err := Restore(t.Context(), backup, cfg.Path)
		wantErr(t, err, nil)
		restored := open(t, cfg)
		wantErr(t, add(restored, event("c", 20), marker("x")), nil)
		awaitErasure(t, restored) // which keeps the marker of the loss
		if got := export(t, cfg.Path); got != "a(restored 2)c" || restored.boot != boot || boot == l.boot {
			t.Errorf("the log has %s and boot %s; Restore said %s, and it was %s", got, restored.boot, boot, l.boot)
		}
	}
}

// Covers R852.
func TestRestoreChangesNothingOnBadInput(t *testing.T) {
	l, dir := open(t, testConfig(t)), t.TempDir()
	wantErr(t, errors.Join(add(l, event("a", 20)), Backup(t.Context(), l.cfg.Path, dir+"/good"), l.Close()), nil)
	good, err := os.ReadFile(dir + "/good")
	wantErr(t, err, nil)
	files := map[string][]byte{"empty": nil, "text": []byte("no database"), "cut": good[:len(good)-4096]}
	changes := map[string]string{"newer": "UPDATE history_meta SET value = 9", "foreign": "DROP TABLE history_meta", "holed": "DELETE FROM batches"}
	for name := range changes {
		files[name] = good
	}
	for name, data := range files {
		path := filepath.Join(dir, name)
		wantErr(t, os.WriteFile(path, data, 0o600), nil)
		if change := changes[name]; change != "" {
			c, err := sqldb.Open(sqldb.Source(path, 0))
			wantErr(t, err, nil)
			wantErr(t, errors.Join(c.Script(change), c.Close()), nil)
		}
		if _, err := Restore(t.Context(), path, l.cfg.Path); err == nil {
			t.Errorf("restored the %s file", name)
		}
	}
	_, err = Restore(t.Context(), dir+"/good", dir+"/foreign")
	wantErr(t, err, ErrUnreadable)
	left, _ := filepath.Glob(l.cfg.Path + ".*")
	if got := export(t, l.cfg.Path); got != "a" || len(left) > 0 {
		t.Errorf("the log has %s, beside %q", got, left)
	}
}
