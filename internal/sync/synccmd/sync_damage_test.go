package synccmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// writeRows sends enough rows for several pages. The last ones need overflow pages.
func (r *backupRig) writeRows() {
	var rows strings.Builder
	for i := range 20 {
		fmt.Fprintf(&rows, `{"table":"notes","id":"%d","row":{"text":"%s"}}`+"\n", i, strings.Repeat("x", 500*i))
	}
	mustDevice(r.T, r.laptop, rows.String(), "put", "--lines", "-", "--sync")
}

// Covers R3010.
func TestSyncBackupRefusesDamage(t *testing.T) {
	r := newBackupRig(t)
	r.writeRows()
	r.write()
	intact := runSync(t, nil, "backup", "--data", r.data, "-").Stdout
	for page, want := range map[string]string{
		"name = 'events' AND pagetype = 'leaf'":     "the file",
		"name = 'events' AND pagetype = 'internal'": "the file",
		"name = 'events' AND pagetype = 'overflow'": "content of an event",
		"name = 'blobs' AND pagetype = 'overflow'":  "content of a blob",
		"name = 'events_stream'":                    "the file",
		"name = 'owners'":                           "the file",
		"name = 'relay_meta'":                       "malformed",
	} {
		path := cmdtest.File(t, "sync.db", intact)
		testrelay.LosePage(t, path, page)
		dir := t.TempDir()
		for _, to := range []string{"-", filepath.Join(dir, "backup.db")} {
			o := runSync(t, nil, "backup", "--data", path, to)
			left, _ := os.ReadDir(dir)
			explained := strings.Contains(o.Stderr, want) && strings.Contains(o.Stderr, "damage.md")
			if o.Code != cmdline.ExitFailed || o.Stdout != "" || len(left) > 0 || !explained {
				t.Errorf("%s: backup %s: exit %d, %d bytes, files %v: %s", page, to, o.Code, len(o.Stdout), left, o.Stderr)
			}
		}
	}
}

// A new device gets what was readable, and the rest once the laptop has synced.
func TestSavingADamagedSyncDatabase(t *testing.T) {
	testrelay.NeedSQLiteShell(t)
	r := newBackupRig(t)
	r.writeRows()
	wantEverything := r.write()
	r.StopRelay()
	r.RunScript("mv data damaged")
	path := filepath.Join(r.Dir, "damaged", "sync.db")
	testrelay.LosePage(t, path, "name = 'events' AND path = '/002/'")
	testrelay.LosePage(t, path, "name = 'events' AND pagetype = 'overflow'")
	testrelay.LosePage(t, path, "name = 'relay_meta'")

	if report := r.Run(manual.ExampleUnder(t, "reference/damage.md", "Sync", "sh")); !strings.Contains(report, "lost_events") {
		t.Errorf("the loss is not reported: %s", report)
	}
	r.RunScript("mkdir data; mv recovered.db data/sync.db")
	r.Serve("sluice serve")
	phone := restored(t, "phone", r.url)
	mustDevice(t, phone, "", "sync")
	if rows := strings.Count(mustDevice(t, phone, "", "export"), `"text"`); rows < 15 || rows >= 20 {
		t.Errorf("%d of 20 rows are saved", rows)
	}
	mustDevice(t, r.laptop, "", "sync")
	wantEverything(phone)
	r.runSection("Snapshots")
}
