package relay_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// Covers R62 and R1142.
func TestHomePageIsForBrowsersOnly(t *testing.T) {
	t.Parallel()
	const browser = "Accept: text/html,application/xhtml+xml,*/*;q=0.8"
	for _, c := range []struct {
		f                      *fixture.Relay
		surfaces, access, home string
		others                 int
	}{
		{fixture.Start(t, nil), "aep", "no token is set", "/base.css", 404},
		{fixture.StartAllSurfaces(t), "aep, aepws, sync, firehose", "its token", "/base.css", 401},
		{fixture.Start(t, map[string]string{"SLUICE_BOARD": "off"}), "aep", "no token is set", "turned off here", 404},
		{fixture.Start(t, map[string]string{"SLUICE_SURFACES": "sync"}), "sync", "which is off", "running and ready", 404},
	} {
		page := c.f.Do(t, "GET", c.f.Request("GET", "/about"))
		for _, want := range []string{"running and ready", ": " + c.surfaces + "<", c.access, "Mission Control", "docs/reference/by-hand.md"} {
			fixture.WantStatusText(t, c.surfaces, page, 200, want)
		}
		if strings.Contains(string(page.Body), fixture.Token) {
			t.Error("the page shows the token")
		}
		fixture.WantStatusText(t, c.surfaces, c.f.Do(t, "GET", c.f.Request("GET", "/", browser)), 200, c.home)
		for _, accept := range []string{"*/*", "application/json", "text/html, image/gif, image/jpeg, */*; q=0.2"} {
			fixture.WantStatusText(t, accept, c.f.Do(t, "GET", c.f.Request("GET", "/", "Accept: "+accept)), c.others, "")
		}
		fixture.WantStatusText(t, "another path", c.f.Do(t, "GET", c.f.Request("GET", "/x", "Accept: text/html")), c.others, "")
	}
}

// Covers R1148.
func TestBoardURL(t *testing.T) {
	t.Parallel()
	f := fixture.Run(t, fixture.Config(t, nil))
	if !regexp.MustCompile(`the board is at http://127\.0\.0\.1:[1-9]\d*/`).MatchString(f.Log.String()) {
		t.Errorf("the log lacks the board's address:\n%s", f.Log)
	}
	if got := fixture.Start(t, map[string]string{"SLUICE_BOARD": "off"}).Server.BoardURL(); got != "" {
		t.Errorf("a board that is off is at %q", got)
	}
}
