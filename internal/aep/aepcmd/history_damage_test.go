package aepcmd

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const eventsToDamage = 30

// historyToDamage returns the file of a history with one event in each batch. The tenth
// is large enough for overflow pages.
func historyToDamage(t *testing.T) string {
	env := []string{"SLUICE_DATA=" + t.TempDir(), "SLUICE_HISTORY=16MiB", "SLUICE_SURFACES=aep"}
	relay := cmdtest.Serve(t, env...)
	for i := range eventsToDamage {
		text := make([]byte, 800)
		if i == 9 {
			text = make([]byte, 12_000)
		}
		_, _ = rand.Read(text) // never fails
		relay.Post(t, fmt.Sprintf(`{"aep":"0.1","id":"%d","type":"run.started","time":"2026-01-01T10:00:00Z","source":"urn:test",`+
			`"agent":"a","session":"s","seq":%[1]d,"capture":"full","data":{"text":"%x"}}`, i, text))
	}
	o := sluice.Run(t, nil, env, "history", "backup", "-")
	if o.Code != cmdline.ExitOK {
		t.Fatal(o.Stderr)
	}
	return o.Stdout
}

// Covers R3010 and R3011.
func TestBackupRefusesDamageAndExportPassesIt(t *testing.T) {
	t.Parallel()
	intact := historyToDamage(t)
	f := func(name, path string, maxLost int, report string) {
		t.Helper()
		dir := t.TempDir()
		for _, to := range []string{"-", filepath.Join(dir, "backup.db")} {
			o := sluice.Run(t, nil, nil, "history", "backup", "--data", path, to)
			left, _ := os.ReadDir(dir)
			if o.Code != cmdline.ExitFailed || o.Stdout != "" || len(left) > 0 || !strings.Contains(o.Stderr, "history export") {
				t.Errorf("%s: backup %s: exit %d, %d bytes, files %v: %s", name, to, o.Code, len(o.Stdout), left, o.Stderr)
			}
		}
		o := sluice.Run(t, nil, nil, "history", "export", "--data", path)
		saved := strings.Count(o.Stdout, "\n")
		lost := eventsToDamage - saved
		counted := lost == 0 || strings.Contains(o.Stderr, fmt.Sprintf("events saved: %d, batches lost: %d)", saved, lost))
		if lost > maxLost || !counted || !strings.Contains(o.Stderr, report) || (o.Code == cmdline.ExitOK) != (report == "") {
			t.Errorf("%s: export: exit %d, %d events: %s", name, o.Code, saved, o.Stderr)
		}
	}
	without := func(page string, maxLost int, report string) {
		t.Helper()
		path := cmdtest.File(t, "history.db", intact)
		testrelay.LosePage(t, path, page)
		f(page, path, maxLost, report)
	}
	without("name = 'batches' AND path = '/000/'", 4, "between the start and 20")
	without("name = 'batches' AND path = '/003/'", 4, "Z and 20")
	without("name = 'batches' AND pagetype = 'leaf'", 4, "Z and the end")
	without("name = 'batches' AND pagetype = 'overflow'", 1, "at batch 10 (damaged)") // only the checksum shows it
	without("name = 'batches' AND pagetype = 'internal'", eventsToDamage, "between the start and the end")
	without("name = 'totals'", 0, "the file is damaged")
	without("name = 'history_meta'", 0, "the file is damaged")
	without("name = 'checkpoint'", 0, "")
	without("name = 'checkpoint_keys'", 0, "")
	f("cut short", cmdtest.File(t, "history.db", intact[:len(intact)-testrelay.PageBytes]), 4, "the file is damaged")
}

func TestSavingADamagedHistory(t *testing.T) {
	r := manual.NewRunner(t)
	path := filepath.Join(r.Dir, "damaged", "history.db")
	fixture.NoError(t, os.Mkdir(filepath.Dir(path), 0o700))
	fixture.NoError(t, os.WriteFile(path, []byte(historyToDamage(t)), 0o600))
	testrelay.LosePage(t, path, "name = 'runs'")
	r.Run(manual.ExampleUnder(t, "reference/damage.md", "The history", "sh"))
	if saved := strings.Count(r.RunScript("cat saved.ndjson"), "run.started"); saved != eventsToDamage {
		t.Errorf("saved %d events", saved)
	}
}

// The check knows no tables, so a history stands in for the other databases.
func TestCheckingACopiedDatabase(t *testing.T) {
	testrelay.NeedSQLiteShell(t)
	path := cmdtest.File(t, "aepws.db", historyToDamage(t))
	r := manual.NewRunner(t)
	r.Env = append(r.Env, "SLUICE_DATA="+filepath.Dir(path))
	recipe := manual.ExampleUnder(t, "reference/damage.md", "aepws and the firehose", "sh")
	r.Run(recipe)
	testrelay.LosePage(t, path, "name = 'batches' AND pagetype = 'leaf'")
	if got := r.RunScript("rm -r copy; " + strings.TrimSpace(recipe.Text) + " || echo refused"); !strings.Contains(got, "refused") {
		t.Errorf("a damaged copy passes: %s", got)
	}
}
