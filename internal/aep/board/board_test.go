package board_test

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

const browser = "Accept: text/html,application/xhtml+xml,*/*;q=0.8"

// Covers R1140 and R1141.
func TestFilesNeedNoTokenAndAreRevalidated(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t)
	bodies := map[string][]byte{"/": board.Site().Index.Body}
	for name, file := range board.Page().Assets {
		bodies["/board/"+name] = file.Body
	}
	paths := map[string]string{} // by validator
	for path, body := range bodies {
		r := f.Do(t, "GET", f.Request("GET", path, browser))
		etag, policy := r.Header.Get("ETag"), r.Header.Get("Content-Security-Policy")
		if r.Status != 200 || string(r.Body) != string(body) || r.Header.Get("Cache-Control") != "no-cache" {
			t.Fatalf("%s: %d, %v", path, r.Status, r.Header)
		}
		if !strings.Contains(policy, "frame-ancestors 'none'") || strings.Contains(policy, "unsafe") || r.Header.Get("X-Frame-Options") != "DENY" {
			t.Errorf("%s: %v", path, r.Header)
		}
		if paths[etag] != "" {
			t.Errorf("%s and %s have the validator %q", path, paths[etag], etag)
		}
		paths[etag] = path
		for held, status := range map[string]int{etag: 304, `"old", W/` + etag: 304, `"old"`: 200} {
			fixture.WantStatusText(t, path+" "+held, f.Do(t, "GET", f.Request("GET", path, browser, "If-None-Match: "+held)), status, "")
		}
	}
}

// Covers R1140.
func TestOtherRequestsAreAnsweredAsWithoutTheBoard(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aep,sync", "SYNC_BASE_PATHS": "/board", "SLUICE_DATA": t.TempDir()})
	fixture.WantStatusText(t, "sync below /board", f.Do(t, "GET", f.Request("GET", "/board/health")), 200, "")
	for _, path := range []string{"/", "/board", "/board/", "/board/none.mjs", "/board/../board/base.css", board.Route} {
		fixture.WantStatusText(t, path, f.Do(t, "GET", f.Request("GET", path, "Accept: */*")), 404, "")
	}
	fixture.WantStatusText(t, "DELETE", f.Do(t, "DELETE", f.Request("DELETE", "/board/base.css")), 404, "")
}

// Covers R1142.
func TestSettingTurnsTheBoardOff(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_BOARD": "off"})
	fixture.WantStatusText(t, "/", f.Do(t, "GET", f.Request("GET", "/", browser)), 200, "running and ready")
	fixture.WantStatusText(t, "a file", f.Do(t, "GET", f.Request("GET", "/board/base.css")), 404, "")
}

// Covers R1147.
func TestTheBoardsOwnOriginPassesTheGuard(t *testing.T) {
	t.Parallel()
	f := func(env map[string]string, origin, host string, status int) {
		t.Helper()
		r := fixture.Start(t, env)
		request := "GET /socket HTTP/1.1\r\n" + fixture.Lines(append(r.Auth(), "Host: "+host, "Origin: "+origin, "Connection: Upgrade",
			"Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==")) + "\r\n"
		fixture.WantStatusText(t, origin, r.Do(t, "GET", request), status, "")
	}
	f(map[string]string{"AEP_ORIGINS": "https://other.example"}, "http://localhost:8787", "localhost:8787", 101)
	f(map[string]string{"AEP_ORIGINS": "https://other.example", "AEP_TOKEN": fixture.Token}, "https://relay.example", "127.0.0.1:8787", 101)
	f(map[string]string{"AEP_ORIGINS": "https://relay.example"}, "https://relay.example:8443", "relay.example:8443", 101)
	f(map[string]string{"AEP_ORIGINS": "https://relay.example"}, "https://relay.example", "127.0.0.1:8787", 101)
	f(nil, "https://relay.example", "relay.example", 403)
}
