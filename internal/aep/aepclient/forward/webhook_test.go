package forward

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/render"
)

// Covers R920.
func TestWebhookFollowsItsFile(t *testing.T) {
	paths := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { paths <- r.URL.Path }))
	defer server.Close()
	hook, err := NewWebhook(server.URL+"/old", "", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "webhook")
	hook = hook.WithFile(file, server.URL+"/old")
	defer hook.transport.CloseIdleConnections()
	f := func(text, want string, outcome outcome) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		r, got := hook.post(t.Context(), &render.Event{}, []byte("{}"), 0), ""
		if len(paths) > 0 {
			got = <-paths
		}
		if got != want || r.outcome != outcome {
			t.Errorf("%q: posted to %q with %+v, want %q", text, got, r, want)
		}
	}
	f("", "/old", accepted)
	f(server.URL+"/new\n", "/new", accepted)
	f(server.URL+"/ne", "/new", accepted)
	f("https://"+server.Listener.Addr().String()+"/new\n", "", temporary)
}
