package deploy

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

// The JavaScript client meets a browser's tasks and limits. testdata/client.mjs
// has the steps. Covers R2763, R4760.
func TestBrowserWatchesAndFollowsWithTheClient(t *testing.T) {
	nodetest.Chromium(t)
	relay := "http://" + startRelay(t).back
	example := manual.ExampleUnder(t, "clients.md", "In a page", "js").Text
	example = exchange(t, example, "@sluice-relay/client", relay+"/client.mjs")
	example = exchange(t, example, "connect()", fmt.Sprintf("connect({ token: %q })", testToken))

	result := make(chan string, 1)
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServer(http.Dir("testdata")))
	mux.HandleFunc("GET /example.mjs", func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "example.mjs", time.Time{}, strings.NewReader(example))
	})
	mux.HandleFunc("POST /result", func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body) // a partial result fails the test
		result <- string(text)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	origin := strings.Replace(server.URL, "127.0.0.1", "dashboard.example", 1)
	nodetest.OpenPage(t, origin+"/client.html?relay="+relay+"&token="+testToken)
	select {
	case text := <-result:
		if text != "ok" {
			t.Error(text)
		}
	case <-time.After(2 * time.Minute):
		t.Fatal("the page reports no result")
	}
}
