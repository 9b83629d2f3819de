package doctor

import (
	"net/http"
	"testing"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R2828.
func TestAdminListenerOfAnotherRelay(t *testing.T) {
	t.Parallel()
	const differs = "belongs to another relay"
	// A history replaces the boot ID after the admin listener has started.
	own := testrelay.SpawnKilled(t, "SLUICE_SURFACES=aep", "SLUICE_HISTORY=64MiB", "SLUICE_DATA="+t.TempDir())
	other := "http://" + testrelay.SpawnKilled(t, "SLUICE_SURFACES=aep").Admin

	found := examine(t, own.Addr, "", Options{Admin: "http://" + own.Admin})
	want(t, found, "history", OK, "on disk")

	found = examine(t, own.Addr, "", Options{Admin: other})
	want(t, found, "admin", Warn, differs, "SLUICE_ADMIN")
	for _, check := range adminChecks[1:] {
		want(t, found, check, Skip)
	}

	found = examine(t, own.Addr, "", Options{Admin: other, AdminGiven: true})
	want(t, found, "admin", Warn, differs, "descriptors")
	want(t, found, "history", OK, "in memory only")

	unready := front{response: func(r *http.Response) {
		if r.Request.URL.Path == "/readyz" {
			r.StatusCode = http.StatusServiceUnavailable
		}
	}}.start(t, other)
	want(t, examine(t, own.Addr, "", Options{Admin: unready}), "admin", Warn, differs)
	want(t, examine(t, own.Addr, "", Options{Admin: unready, AdminGiven: true}), "admin", Fail, differs, "not ready")

	older := front{response: func(r *http.Response) { r.Header.Del(admin.BootHeader) }}.start(t, other)
	want(t, examine(t, own.Addr, "", Options{Admin: older}), "history", OK, "in memory only")

	// Without the discovery document, there is nothing to compare with.
	locked := startRelay(t, "AEP_TOKEN="+testToken)
	want(t, examine(t, locked, "", Options{Admin: other}), "history", OK, "in memory only")
}
