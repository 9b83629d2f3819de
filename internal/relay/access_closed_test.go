package relay_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// Covers R600.
func TestAccessFileWithoutGrantsClosesTheRelay(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.toml")
	if err := os.WriteFile(path, []byte("# no grants"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := fixture.Start(t, map[string]string{"SLUICE_ACCESS": path, "AEP_HOST": "127.0.0.1"})
	for _, route := range []string{"GET /stream?live=0", "GET /sessions", "GET /connections", "POST /events"} {
		if r := f.Do(t, "GET", route+" HTTP/1.1\r\nHost: relay.example\r\nContent-Length: 0\r\n\r\n"); r.Status != 401 {
			t.Errorf("%s: %d, want 401", route, r.Status)
		}
	}
}
