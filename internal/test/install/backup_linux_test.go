package install

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/manual"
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
