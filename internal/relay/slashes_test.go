package relay_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

const slashesLine = `msg="a path has extra slashes, so it matches no route" `

func TestLogsAPathThatIsARouteButForItsSlashes(t *testing.T) {
	t.Parallel()
	long := "//v1/blobs/" + strings.Repeat("a", 1000)
	for target, want := range map[string]string{
		"//events":                    "path=//events ",
		"//stream?live=0&note=hidden": "path=//stream ",
		"/events/":                    "path=/events/ ",
		"/sessions///events":          "path=/sessions///events ",
		"//aep":                       "path=//aep ",
		"/v1//events":                 "path=/v1//events ",
		"/xrpc/_health/":              "path=/xrpc/_health/ ",
		"//register/hidden/v1/events": "path=/register/***/v1/events ",
		"/register//hidden/v1/events": "path=/register/***/v1/events ",
		long:                          "path=" + long[:128] + " ",
		"/hidden":                     "",
		"//hidden/":                   "",
		"/v1//hidden":                 "",
		"/a/..//events":               "",
	} {
		f := fixture.StartAllSurfaces(t)
		if got := f.Get(t, target, f.Auth()...).Status; got != 404 {
			t.Errorf("GET %s: status %d", target, got)
		}
		log := f.Log.String()
		if strings.Contains(log, slashesLine+want) != (want != "") || strings.Contains(log, "hidden") {
			t.Errorf("GET %s: want %q in the log:\n%s", target, want, log)
		}
	}
}

func TestLinesAboutSlashesAreRare(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	for range 20 {
		f.Get(t, "/")
		f.Get(t, "/healthz")
	}
	if strings.Contains(f.Log.String(), slashesLine) {
		t.Fatalf("a route is logged:\n%s", f.Log.String())
	}
	for range 50 {
		f.Get(t, "//events")
	}
	// A new minute may begin in between.
	if got := strings.Count(f.Log.String(), slashesLine); got < 5 || got > 10 {
		t.Errorf("%d lines for 50 requests", got)
	}
}
