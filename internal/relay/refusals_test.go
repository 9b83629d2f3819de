package relay_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// wantReadable is wantStatusText for a response that any web page can read.
func wantReadable(t *testing.T, what string, r *relaytest.Response, status int, text string) {
	t.Helper()
	fixture.WantStatusText(t, what, r, status, text)
	if got := r.Header.Values("Access-Control-Allow-Origin"); len(got) != 1 || got[0] != "*" {
		t.Errorf("%s: Access-Control-Allow-Origin is %q", what, got)
	}
}

// exchangeHead sends a request and reads the head of the response.
func exchangeHead(t *testing.T, c *relaytest.Conn, request string) *relaytest.Response {
	t.Helper()
	if err := c.SendString(request); err != nil {
		t.Fatal(err)
	}
	r, err := c.ReadHead(poll.Patience)
	if err != nil {
		t.Fatalf("%.60q: %v", request, err)
	}
	return r
}

// Covers R35.
func TestPagesReadDiscovery(t *testing.T) {
	t.Parallel()
	const foreign = "Origin: https://dashboard.example"
	guarded, open := fixture.StartWithToken(t, nil), fixture.Start(t, nil)
	for _, path := range []string{"/events", "/.well-known/aep"} {
		wantReadable(t, "preflight", guarded.Do(t, "OPTIONS", guarded.Request("OPTIONS", path, foreign)), 204, "")
		wantReadable(t, "with a token", guarded.Get(t, path, foreign), 200, `"boot"`)
		wantReadable(t, "local page", open.Get(t, path, "Origin: http://localhost:3000"), 200, `"boot"`)
		r := open.Get(t, path, foreign)
		wantReadable(t, "foreign page", r, 200, `"roster"`)
		if strings.Contains(fmt.Sprint(fixture.Decode(t, string(r.Body))), "boot") {
			t.Errorf("a foreign page reads the boot id: %s", r.Body)
		}
	}
	wantReadable(t, "guard", open.Get(t, "/stream", foreign), 403, "AEP_ORIGINS")
	if got := open.Get(t, "/healthz", foreign).Header.Get("Access-Control-Allow-Origin"); got != "" {
		t.Errorf("a foreign page can read the counts: %q", got)
	}
}

// Covers R70.
func TestRefusalsNameTheirLimit(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{
		"AEP_MAX_BODY": "200000", "AEP_MAX_BATCH": "500", "SLUICE_INGEST_RATE": "1", "SLUICE_INGEST_BURST": "2",
	})
	post := func(body string) *relaytest.Response { return f.PostBody(t, "application/x-ndjson", body) }
	line := relaytest.Event{Session: "s"}.JSON() + "\n"
	wantReadable(t, "body", post(strings.Repeat(" ", 200001)), 413, "200000 bytes (AEP_MAX_BODY)")
	wantReadable(t, "batch", post(strings.Repeat(line, 501)), 413, "500 events (AEP_MAX_BATCH)")
	wantReadable(t, "depth", post(strings.Repeat("[", 1001)), 400, "1000 levels (fixed limit)")
	fixture.WantStatusText(t, "500 seconds' worth", post(strings.Repeat(line, 500)), 202, "")
	wantReadable(t, "rate", post(line), 429, "1 per second (SLUICE_INGEST_RATE) after a burst of 2 (SLUICE_INGEST_BURST)")
	wantReadable(t, "head", f.Get(t, "/stream?"+strings.Repeat("a", 140<<10)), 431, "139264 bytes (fixed limit)")
}

// Covers R70.
func TestRefusedEventsAreLogged(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	event := `{"aep":"0.1","type":"log.emitted","source":"sdk\nsmoke","agent":"a1","session":"` + strings.Repeat("s", 900) + `"}`
	r := f.PostBody(t, "application/x-ndjson", relaytest.NDJSON(event, relaytest.Event{Session: "other"}.JSON()))
	wantReadable(t, "type", r, 400, "agent, assessment, attention, control")
	log := f.Log.String()
	for _, want := range []string{`msg="events refused"`, `source="sdk\nsmoke"`, "agent=a1", "s...", "client=127.0.0.1", "log.emitted"} {
		if !strings.Contains(log, want) {
			t.Errorf("no %s in the log:\n%s", want, log)
		}
	}
	if strings.Contains(log+string(r.Body), "R103") {
		t.Errorf("a rule number is shown: %s\n%s", r.Body, log)
	}
}
