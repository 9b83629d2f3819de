package relay_test

import (
	"strings"
	"testing"
	"time"
)

func TestS8SyncLogsNoQueryOrToken(t *testing.T) {
	t.Parallel()
	f := startAllSurfaces(t, "SLUICE_ACCESS_LOG", "on")
	const right, wrong = "Authorization: Bearer hidden-right", "Authorization: Bearer hidden-wrong"
	wantStatusText(t, "push", f.postTo(t, "/v1/events", pushBody, right), 200, "")
	get := func(query, auth string, status int) {
		t.Helper()
		wantStatusText(t, query, f.do(t, "GET", f.request("GET", "/v1/events?"+query, auth)), status, "")
	}
	get("ownerId=o&after=hidden-cursor", right, 200)
	get("ownerId=o", wrong, 401)
	get("ownerId=hidden-owner", right, 404)

	// Each request is logged after its response.
	for deadline := time.Now().Add(patience); strings.Count(f.log.String(), "path=/v1/events") < 4; {
		if time.Now().After(deadline) {
			t.Fatalf("not all four requests are logged:\n%s", f.log.String())
		}
		time.Sleep(time.Millisecond) // polling
	}
	if text := f.log.String(); strings.Contains(text, "hidden-") {
		t.Errorf("a query or token is logged:\n%s", text)
	}
}
