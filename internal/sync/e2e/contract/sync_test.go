package contract

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// S2: the surface's rules hold on its own paths, before and apart from those of
// the AEP relay, whose token and route table are none of its business.
// Also covers S1.
func TestSyncPaths(t *testing.T) {
	data := filepath.Join(t.TempDir(), "made", "later")
	f := fixture.StartWithToken(t, map[string]string{
		"SLUICE_SURFACES": "aep,sync", "SLUICE_DATA": data, "SYNC_BASE_PATHS": "/v2",
	})
	if r := f.Get(t, "/health"); r.Status != http.StatusOK || !strings.Contains(string(r.Body), `"version":"test"`) {
		t.Errorf("/health: %d %s", r.Status, r.Body)
	}
	for path, status := range map[string]int{
		"/v1/nothing": http.StatusNotFound, "/v2/v1/status": http.StatusUnauthorized, "/healthz": http.StatusOK, "/v2": http.StatusUnauthorized,
	} {
		if got := f.Do(t, "GET", f.Request("GET", path)).Status; got != status {
			t.Errorf("GET %s without a token: %d, want %d", path, got, status)
		}
	}
	if _, err := os.Stat(data); err == nil {
		t.Error("the data directory was made before anything was stored")
	}
	if got := f.Push(t, "/v2/v1/events"); got != http.StatusOK {
		t.Fatalf("push below a base path: %d", got)
	}
	if _, err := os.Stat(filepath.Join(data, "sync.db")); err != nil {
		t.Error(err)
	}
	if r := f.Do(t, "GET", f.Request("GET", "/v1/events?ownerId=o", fixture.OwnerAuth)); r.Status != http.StatusOK || !strings.Contains(string(r.Body), `"eventId":"e1"`) {
		t.Errorf("pull: %d %s", r.Status, r.Body)
	}
}

// S52: a device that waits does not hold the relay up when it goes down, and
// gets the answer of a wait that brought nothing.
func TestShutdownEndsWaits(t *testing.T) {
	f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "sync", "SEQ_FLOOR": "auto"})
	if got := f.Push(t, "/v1/events"); got != http.StatusOK {
		t.Fatalf("push: %d", got)
	}
	status := make(chan int)
	go func() {
		status <- f.Do(t, "GET", f.Request("GET", "/v1/events/wait?ownerId=o&after=1&timeout=60000", fixture.OwnerAuth)).Status
	}()
	f.AwaitSnapshot(t, "a waiting device", func(s *admin.Snapshot) bool { return s.Metrics().Find("sluice_sync_waiting_devices").Value == 1 })
	if err := f.Shutdown(); err != nil {
		t.Error(err)
	}
	if got := <-status; got != http.StatusNoContent {
		t.Errorf("the wait was answered with %d, want 204", got)
	}
}
