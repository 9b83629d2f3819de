package contract

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers S8.
func TestSyncLogsNoQueryOrToken(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t, "SLUICE_ACCESS_LOG", "on")
	const right, wrong = "Authorization: Bearer hidden-right", "Authorization: Bearer hidden-wrong"
	fixture.WantStatusText(t, "push", f.PostTo(t, "/v1/events", fixture.PushBody, right), 200, "")
	get := func(query, auth string, status int) {
		t.Helper()
		fixture.WantStatusText(t, query, f.Do(t, "GET", f.Request("GET", "/v1/events?"+query, auth)), status, "")
	}
	get("ownerId=o&after=hidden-cursor", right, 200)
	get("ownerId=o", wrong, 401)
	get("ownerId=hidden-owner", right, 404)

	// Each request is logged after its response.
	if !poll.Within(poll.Patience, func() bool { return strings.Count(f.Log.String(), "path=/v1/events") >= 4 }) {
		t.Fatalf("not all four requests are logged:\n%s", f.Log.String())
	}
	if text := f.Log.String(); strings.Contains(text, "hidden-") {
		t.Errorf("a query or token is logged:\n%s", text)
	}
}
