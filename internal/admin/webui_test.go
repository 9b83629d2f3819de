package admin

import (
	"net/http"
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
