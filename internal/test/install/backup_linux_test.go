package install

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/released"
)

// A certificate's file is named after its host, which may contain ".db".
func TestBackupLeavesOutOnlyDatabases(t *testing.T) {
	_, tar, _ := strings.Cut(manual.ExampleUnder(t, teamPage, "Back up", "sh").Text, "sudo tar")
	const kept = "etc/sluice/relay.db.example.pem\nvar/lib/sluice/acme/ca/relay.dbcorp.example"
	got := sh(t, t.TempDir(), `mkdir -p backup etc/sluice var/lib/sluice/acme/ca
touch $kept var/lib/sluice/history.db var/lib/sluice/history.db-wal
tar `+strings.Replace(strings.TrimSpace(tar), "-C / ", "-C . ", 1)+`
tar -tzf backup/files.tar.gz | grep -v '/$'`, "kept="+kept)
	if got != kept {
		t.Errorf("the archive has\n%s\nwant\n%s", got, kept)
	}
}

// Before an upgrade, the reader still has the old program. Unlike
// TestTeamFromThePackage, this needs neither root nor a package.
func TestFirstReleaseRunsTheBackupBeforeAnUpgrade(t *testing.T) {
	program, root := released.Program(t, released.V100), t.TempDir()
	data := filepath.Join(root, "var/lib/sluice")
	sh(t, root, "mkdir -p etc/sluice var/lib/sluice")
	relay, err := process.StartRelay(process.RelayCommand(program, []string{"serve"}, "SLUICE_SURFACES=aep", "SLUICE_HISTORY=16MiB", "SLUICE_DATA="+data))
	fixture.NoError(t, err)
	defer relay.Kill()

	steps := manual.ExampleUnder(t, teamPage, "Back up", "sh").Text
	steps = strings.NewReplacer("sudo ", "", " /var/", " var/", "-C / ", "-C . ").Replace(steps)
	got := sh(t, root, `sluice() { "$program" "$@"; }
sluice emit --url "$url" <<<"$event"
`+steps+`sluice history export --data backup/history.db`, "program="+program, "url=http://"+relay.Addr, "event="+event)
	contains(t, got, event)
}
