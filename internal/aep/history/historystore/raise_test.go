package historystore

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// These scripts turn a closed file into one that an earlier release has left.
const (
	withoutQuestions = `DROP TABLE questions; DROP TABLE question_holders; DROP TRIGGER hide_questions; DROP TRIGGER purge_questions;
		DELETE FROM history_meta WHERE key = 'questions_to';`
	toVersion2 = withoutQuestions + `DROP TABLE erasures; UPDATE history_meta SET value = 2 WHERE key = 'schema_version';`
	toVersion1 = toVersion2 + `DROP TRIGGER only_with_shares; DROP TABLE usage_totals;
		UPDATE history_meta SET value = 1 WHERE key = 'schema_version';`
)

// lower closes a log, runs a script on its file, and clears holed.
func lower(t *testing.T, l *Log, script string) {
	t.Helper()
	wantErr(t, l.Close(), nil)
	c, err := sqldb.Open(sqldb.Source(l.cfg.Path, busyTimeout))
	wantErr(t, err, nil)
	totals, err := loadTotals(c)
	wantErr(t, err, nil)
	totals.holed = false
	wantErr(t, totals.save(c), nil)
	wantErr(t, c.Script(script+"VACUUM"), nil)
	wantErr(t, c.Close(), nil)
}

func wantRaised(t *testing.T, path string, want bool) {
	t.Helper()
	f, err := OpenFile(path)
	wantErr(t, err, nil)
	defer f.Close()
	if got, err := isRaised(f.c); got != want || err != nil {
		t.Fatalf("the file is raised: %t (%v), want %t", got, err, want)
	}
}

// Covers R1816 and R5001.
func TestOnlyAStartRaisesAFile(t *testing.T) {
	for name, script := range map[string]string{
		"version 1":                     toVersion1,
		"version 2":                     toVersion2,
		"version 3 by an erasure":       withoutQuestions,
		"version 3 by a question alone": "",
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig(t)
			l := limited(t, cfg, 6000)
			write(t, l, "bbgg")
			lower(t, l, script)

			backup := filepath.Join(t.TempDir(), "backup")
			wantErr(t, Backup(t.Context(), cfg.Path, backup), nil)
			if got := export(t, cfg.Path); got != "bbgg" {
				t.Errorf("exported %q", got)
			}
			wantRaised(t, cfg.Path, false)
			wantRaised(t, backup, false)

			l = limited(t, cfg, 6000)
			wantRaised(t, cfg.Path, true)
			record := putRecord(t, l, historytest.NewRecord("b", "a.1", "text"))
			write(t, l, "gggg")
			wantFile(t, l, "bbgggg")
			eraseFleet(t, l, "b")
			if hasRecord(t, l, record) {
				t.Error("the erasure has left a record")
			}
		})
	}
}

// Covers R853 and R1816.
func TestAnOldFileOnAFullVolumeOpensAndIsRaisedByItsFirstWrite(t *testing.T) {
	cfg := testConfig(t)
	l := open(t, cfg)
	for range 45 {
		commit(t, l, batchOf("b", 100_000))
	}
	lower(t, l, toVersion1)

	var free atomic.Int64
	cfg.FreeBytes = func(string) (int64, error) { return free.Load(), nil }
	l = open(t, cfg)
	stopUpkeep(l)
	if got := export(t, cfg.Path); got != strings.Repeat("b", 45) || hasRecord(t, l, historytest.NewRecord("b", "a.1", "")) {
		t.Fatalf("the start has left %q", got)
	}
	wantRaised(t, cfg.Path, false)

	before, err := os.Stat(cfg.Path)
	wantErr(t, err, nil)
	free.Store(1 << 20) // for the WAL alone
	write(t, l, "g")
	wantRaised(t, cfg.Path, true)
	wantErr(t, l.Close(), nil)
	if size := sqldb.Size(cfg.Path); size > before.Size() {
		t.Errorf("the file has grown from %d to %d bytes, so the test shows nothing", before.Size(), size)
	}
}
