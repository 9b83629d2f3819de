package admin

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/admin/webui"
)

func TestOnlyBrowsersGetThePage(t *testing.T) {
	f := serveSource(t, &fakeSource{}, defaultTiming)
	if a := f.get("/", "Accept", "*/*"); !strings.HasPrefix(a.body, "sluice ") {
		t.Errorf("curl gets %q", a.body)
	}
	a := f.get("/", "Accept", "text/html,*/*;q=0.8")
	if !strings.HasPrefix(a.body, "<!doctype html>") {
		t.Errorf("a browser gets %q", a.body)
	}
	if policy := a.header.Get("Content-Security-Policy"); !strings.Contains(policy, "script-src 'self';") || strings.Contains(policy, "unsafe") {
		t.Errorf("policy: %q", policy)
	}
	for _, path := range append(webui.Paths(), "/assets/main.mjs") {
		if a := f.get(path); a.status != http.StatusOK || a.header.Get("Content-Type") == "" {
			t.Errorf("%s: %d, %v", path, a.status, a.header)
		}
	}
}

// Covers R4224.
func TestBrowsersKeepThePagesFiles(t *testing.T) {
	f := serveSource(t, &fakeSource{}, defaultTiming)
	page := f.get("/", "Accept", "text/html")
	if a := f.get("/", "Accept", "text/html", "If-None-Match", page.header.Get("ETag")); a.status != http.StatusNotModified {
		t.Errorf("the page again: %d, %v", a.status, a.header)
	}
	preload := regexp.MustCompile(`"modulepreload" href="(assets/[0-9a-f]+/dom.mjs)"`).FindStringSubmatch(page.body)
	if preload == nil {
		t.Fatalf("the page does not preload dom.mjs:\n%s", page.body)
	}
	a := f.get("/"+preload[1], "Accept-Encoding", "gzip")
	if a.header.Get("Content-Encoding") != "gzip" || !strings.Contains(a.header.Get("Cache-Control"), "immutable") {
		t.Errorf("a module: %d, %v", a.status, a.header)
	}
	a = f.get("/assets/0123456789abcdef/dom.mjs")
	if a.status != http.StatusNotFound || a.header.Get("Cache-Control") != "no-store" {
		t.Errorf("another version's module: %d, %v", a.status, a.header)
	}
}
