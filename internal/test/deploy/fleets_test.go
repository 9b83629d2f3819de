package deploy

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

// The dashboards of two fleets cannot see, publish to, trim or command each
// other. testdata/fleets.mjs has the steps.
func TestBrowserFleetsAreIsolated(t *testing.T) {
	nodetest.Chromium(t)
	relay := startRelay(t, "AEP_TOKEN=", "SLUICE_ACCESS=testdata/fleets.toml").back
	script := exchange(t, readDeploy(t, "../examples/page.js"), "127.0.0.1:8787", relay)
	result := make(chan string, 1)
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServer(http.Dir("testdata")))
	mux.Handle("GET /examples/", http.FileServer(http.Dir("../../../docs")))
	mux.HandleFunc("GET /examples/page.js", func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "page.js", time.Time{}, strings.NewReader(script))
	})
	mux.HandleFunc("POST /result", func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body) // a partial result fails the test
		result <- string(text)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	nodetest.OpenPage(t, strings.Replace(server.URL, "127.0.0.1", "dashboard.example", 1)+"/fleets.html?relay="+relay)
	select {
	case text := <-result:
		if text != "ok" {
			t.Error(text)
		}
	case <-time.After(2 * time.Minute):
		t.Fatal("the page reports no result")
	}
}
