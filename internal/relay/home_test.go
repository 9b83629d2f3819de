package relay_test

import (
	"strings"
	"testing"
)

// Covers R62.
func TestHomePageIsForBrowsersOnly(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		f                *fixture
		surfaces, access string
		others           int
	}{
		{startRelay(t, nil), "aep", "no token is set", 404},
		{startAllSurfaces(t), "aep, aepws, sync, firehose", "its token", 401},
		{startRelay(t, map[string]string{"SLUICE_SURFACES": "sync"}), "sync", "which is off", 404},
	} {
		page := c.f.do(t, "GET", c.f.request("GET", "/", "Accept: text/html,application/xhtml+xml,*/*;q=0.8"))
		for _, want := range []string{"running and ready", ": " + c.surfaces + "<", c.access, "Mission Control", "docs/quickstart.md"} {
			wantStatusText(t, c.surfaces, page, 200, want)
		}
		if strings.Contains(string(page.Body), testToken) {
			t.Error("the page shows the token")
		}
		for _, accept := range []string{"*/*", "application/json", "text/html, image/gif, image/jpeg, */*; q=0.2"} {
			wantStatusText(t, accept, c.f.do(t, "GET", c.f.request("GET", "/", "Accept: "+accept)), c.others, "")
		}
		wantStatusText(t, "another path", c.f.do(t, "GET", c.f.request("GET", "/x", "Accept: text/html")), c.others, "")
	}
}
