package openapi

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/engine/client/js"
	"github.com/sluice-relay/sluice/internal/aep"
	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// The document has exactly the paths of the routing table, and the methods that
// the relay answers there.
// Covers R1350.
func TestDescribesEveryRoute(t *testing.T) {
	f := fixture.Start(t, nil)
	doc := load(t, f)
	var paths []string
	for _, route := range slices.Concat(config.OwnRoutes, new(aep.Module).Routes()) {
		if route.Path != surface.Rest {
			paths = append(paths, route.Path)
		}
	}
	slices.Sort(paths)
	if described := slices.Sorted(maps.Keys(doc.Paths.Map())); !slices.Equal(described, paths) {
		t.Fatalf("openapi.json describes\n%v, but the routes are\n%v", described, paths)
	}
	for path, item := range doc.Paths.Map() {
		for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
			target := strings.Replace(path, board.Route, boardFile, 1) + "?live=0"
			status := f.Do(t, method, f.Request(method, target, "Accept: text/html", "Content-Length: 0")).Status
			if described := item.GetOperation(method) != nil; described != (status != 404 && status != 405) {
				t.Errorf("%s %s gets %d, but described = %v", method, path, status, described)
			}
		}
	}
}

// Covers R1350.
func TestAnyPageReadsTheDocument(t *testing.T) {
	for _, env := range []map[string]string{nil, {"AEP_TOKEN": "secret"}} {
		f := fixture.Start(t, env)
		r := f.Do(t, "GET", f.Request("GET", "/openapi.json", "Origin: https://editor.example"))
		if r.Status != 200 || r.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("%v: %s", env, r.Head)
		}
	}
}

// Covers R2770.
func TestAnyPageImportsTheClient(t *testing.T) {
	for _, env := range []map[string]string{{"SLUICE_BOARD": "off"}, {"AEP_TOKEN": "secret"}} {
		f := fixture.Start(t, env)
		r := f.Do(t, "GET", f.Request("GET", "/client.mjs", "Origin: https://dashboard.example"))
		if r.Status != 200 || string(r.Body) != js.Module() || r.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("%v: %s", env, r.Head)
		}
		etag := r.Header.Get("ETag")
		for held, status := range map[string]int{etag: 304, "W/" + etag: 304, `"old"`: 200} {
			fixture.WantStatusText(t, held, f.Do(t, "GET", f.Request("GET", "/client.mjs", "If-None-Match: "+held)), status, "")
		}
	}
}

// Covers R1352.
func TestOtherSurfacesKeepThePath(t *testing.T) {
	start := func(name string) *fixture.Relay {
		env := map[string]string{"SLUICE_SURFACES": "aep,aepws,sync", name: "/openapi.json"}
		if warnings := strings.Join(fixture.Config(t, env).Warnings, "\n"); !strings.Contains(warnings, "overlaps the route /openapi.json") {
			t.Errorf("%s: the warnings are %q", name, warnings)
		}
		return fixture.Start(t, env)
	}
	if r := start("AEPWS_PATH").Get(t, "/openapi.json"); r.Status != 426 {
		t.Errorf("aepws must ask for an upgrade, but the status is %d", r.Status)
	}
	f := start("SYNC_BASE_PATHS")
	if status := f.Push(t, "/openapi.json/v1/events"); status != 200 {
		t.Errorf("a push below the base path gets %d", status)
	}
	load(t, f)
}
