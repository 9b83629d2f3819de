package relay_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

func wantStatusText(t *testing.T, what string, r *relaytest.Response, status int, text string) {
	t.Helper()
	if r.Status != status || !strings.Contains(string(r.Body), text) {
		t.Errorf("%s: %d %.300q, want %d with %q", what, r.Status, r.Body, status, text)
	}
}

// wantReadable is wantStatusText for a response that any web page can read.
func wantReadable(t *testing.T, what string, r *relaytest.Response, status int, text string) {
	t.Helper()
	wantStatusText(t, what, r, status, text)
	if got := r.Header.Values("Access-Control-Allow-Origin"); len(got) != 1 || got[0] != "*" {
		t.Errorf("%s: Access-Control-Allow-Origin is %q", what, got)
	}
}

// connect opens a connection that lasts until the end of the test.
func (f *fixture) connect(t *testing.T) *relaytest.Conn {
	t.Helper()
	c, err := relaytest.Dial(f.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// exchangeHead sends a request and reads the head of the response.
func exchangeHead(t *testing.T, c *relaytest.Conn, request string) *relaytest.Response {
	t.Helper()
	if err := c.SendString(request); err != nil {
		t.Fatal(err)
	}
	r, err := c.ReadHead(patience)
	if err != nil {
		t.Fatalf("%.60q: %v", request, err)
	}
	return r
}

func TestR35PagesReadDiscovery(t *testing.T) {
	t.Parallel()
	const foreign = "Origin: https://dashboard.example"
	guarded, open := startTokenRelay(t, nil), startRelay(t, nil)
	for _, path := range []string{"/events", "/.well-known/aep"} {
		wantReadable(t, "preflight", guarded.do(t, "OPTIONS", guarded.request("OPTIONS", path, foreign)), 204, "")
		wantReadable(t, "with a token", guarded.get(t, path, foreign), 200, `"boot"`)
		wantReadable(t, "local page", open.get(t, path, "Origin: http://localhost:3000"), 200, `"boot"`)
		r := open.get(t, path, foreign)
		wantReadable(t, "foreign page", r, 200, `"roster"`)
		if strings.Contains(fmt.Sprint(decode(t, string(r.Body))), "boot") {
			t.Errorf("a foreign page reads the boot id: %s", r.Body)
		}
	}
	wantReadable(t, "guard", open.get(t, "/stream", foreign), 403, "AEP_ORIGINS")
	if got := open.get(t, "/healthz", foreign).Header.Get("Access-Control-Allow-Origin"); got != "" {
		t.Errorf("a foreign page can read the counts: %q", got)
	}
}

// Covers R70.
func TestRefusalsNameTheirLimit(t *testing.T) {
	t.Parallel()
	f := startRelay(t, map[string]string{
		"AEP_MAX_BODY": "200000", "AEP_MAX_BATCH": "500", "SLUICE_INGEST_RATE": "1", "SLUICE_INGEST_BURST": "2",
	})
	post := func(body string) *relaytest.Response { return f.postBody(t, "application/x-ndjson", body) }
	line := relaytest.Event{Session: "s"}.JSON() + "\n"
	wantReadable(t, "body", post(strings.Repeat(" ", 200001)), 413, "200000 bytes (AEP_MAX_BODY)")
	wantReadable(t, "batch", post(strings.Repeat(line, 501)), 413, "500 events (AEP_MAX_BATCH)")
	wantReadable(t, "depth", post(strings.Repeat("[", 1001)), 400, "1000 levels (fixed limit)")
	wantStatusText(t, "500 seconds' worth", post(strings.Repeat(line, 500)), 202, "")
	wantReadable(t, "rate", post(line), 429, "1 per second (SLUICE_INGEST_RATE) after a burst of 2 (SLUICE_INGEST_BURST)")
	wantReadable(t, "head", f.get(t, "/stream?"+strings.Repeat("a", 140<<10)), 431, "139264 bytes (fixed limit)")
}

// Covers R70.
func TestRefusedEventsAreLogged(t *testing.T) {
	t.Parallel()
	f := startRelay(t, nil)
	event := `{"aep":"0.1","type":"log.emitted","source":"sdk\nsmoke","agent":"a1","session":"` + strings.Repeat("s", 900) + `"}`
	r := f.postBody(t, "application/x-ndjson", relaytest.NDJSON(event, relaytest.Event{Session: "other"}.JSON()))
	wantReadable(t, "type", r, 400, "agent, assessment, attention, control")
	log := f.log.String()
	for _, want := range []string{`msg="events refused"`, `source="sdk\nsmoke"`, "agent=a1", "s...", "client=127.0.0.1", "log.emitted"} {
		if !strings.Contains(log, want) {
			t.Errorf("no %s in the log:\n%s", want, log)
		}
	}
	if strings.Contains(log+string(r.Body), "R103") {
		t.Errorf("a rule number is shown: %s\n%s", r.Body, log)
	}
}
