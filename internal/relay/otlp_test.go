package relay_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

func postExport(t *testing.T, f *fixture.Relay, path, contentType, body string, headers ...string) *relaytest.Response {
	t.Helper()
	headers = append(headers, "Content-Type: "+contentType, fmt.Sprint("Content-Length: ", len(body)))
	return f.Do(t, "POST", f.Request("POST", path, headers...)+body)
}

// Covers R1220, R1222.
func TestOTLPAnswersInTheRequestsEncoding(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t, "AEP_MAX_BODY", "100000")
	const gzip = "Content-Encoding: gzip"
	for encoding, empty := range map[otlp.Encoding]string{otlp.JSON: "{}", otlp.Protobuf: ""} {
		for _, path := range []string{"/v1/logs", "/v1/traces", "/v1/metrics"} {
			f := func(status int, reason, body string, headers ...string) {
				t.Helper()
				res := postExport(t, f, path, encoding.ContentType(), body, append(headers, f.Auth()...)...)
				fixture.WantStatusText(t, path, res, status, reason)
				begins := string(otlp.AppendStatus(nil, encoding, status, ""))[:2]
				if got := string(res.Body); status == 200 && got != empty || status != 200 && !strings.HasPrefix(got, begins) ||
					res.Header.Get("Content-Type") != encoding.ContentType() || res.Header.Get("Retry-After") != "" {
					t.Errorf("%s: %d has %v and %q", path, status, res.Header, got)
				}
			}
			f(200, "", empty)
			f(200, "", gzipped(empty), gzip)
			f(400, "gzip", "this is not compressed", gzip)
			f(413, "AEP_MAX_BODY", gzipped(strings.Repeat(" ", 1<<20)), gzip)
			f(413, "AEP_MAX_BODY", strings.Repeat(" ", 100001))
			f(415, "zstd", "x", "Content-Encoding: zstd")
			if path == "/v1/metrics" {
				f(200, "", "\xff")
			} else {
				f(400, "", "\xff")
			}
		}
	}
	fixture.WantStatusText(t, "text", postExport(t, f, "/v1/logs", "text/plain", "{}", f.Auth()...), 415, "application/x-protobuf")
	fixture.WantStatusText(t, "no token", postExport(t, f, "/v1/metrics", fixture.JSON, "{}"), 401, `"code":16`)
	fixture.WantStatusText(t, "GET", f.Get(t, "/v1/logs", f.Auth()...), 405, "POST")
	fixture.WantStatusText(t, "sync", f.PostTo(t, "/v1/events", fixture.PushBody, fixture.PublishAuth), 200, "")
	fixture.WantStatusText(t, "sync's rest", f.Get(t, "/v1/logs/x"), 404, "no such route")
}

// Covers R1220.
func TestOTLPLeavesSyncItsBasePaths(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t, "SYNC_BASE_PATHS", "/sync")
	fixture.WantStatusText(t, "base path", f.PostTo(t, "/sync/v1/events", fixture.PushBody, fixture.PublishAuth), 200, "")
	fixture.WantStatusText(t, "below it", postExport(t, f, "/sync/v1/logs", fixture.JSON, "{}", f.Auth()...), 404, "no such route")
}

// Covers R1221, R1231.
func TestOTLPWithoutAToken(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	body := relaytest.Traces(relaytest.ChatSpan("s", 1), relaytest.ChatSpan("s", 1), `{"name":"`+relaytest.Planted+`"}`)
	fixture.WantStatusText(t, "a web page", postExport(t, f, "/v1/traces", fixture.JSON, body, "Origin: https://example.com"), 403, "AEP_ORIGINS")
	fixture.WantStatusText(t, "broken", postExport(t, f, "/v1/traces", fixture.JSON, body[:len(body)-9]), 400, "")
	fixture.WantTexts(t, "after refusals", f.Held(t), nil)
	fixture.WantStatusText(t, "a tool", postExport(t, f, "/v1/traces", fixture.JSON, gzipped(body), "Content-Encoding: gzip"), 200, "")
	held := strings.Join(f.Held(t), "\n")
	if strings.Count(held, "x.sluice.usage.reported") != 1 || !strings.Contains(held, `"session":"s.otel"`) ||
		strings.Contains(held+f.Log.String(), relaytest.Planted) {
		t.Errorf("held:\n%s\nlog:\n%s", held, f.Log)
	}
}

// Covers R2360.
func TestOTLPHasItsOwnSizeLimit(t *testing.T) {
	t.Parallel()
	f := func(limit int, name string, env map[string]string) {
		t.Helper()
		r := fixture.Start(t, env)
		head := r.Request("POST", "/v1/traces", "Content-Type: application/json", fmt.Sprint("Content-Length: ", limit+1))
		fixture.WantStatusText(t, fmt.Sprint(env), r.Do(t, "POST", head), 413, fmt.Sprintf("%d bytes (%s)", limit, name))
	}
	f(64<<20, "fixed limit", nil)
	f(64<<20, "fixed limit", map[string]string{"AEP_MAX_BODY": "1GiB"})
	f(16<<20, "SLUICE_MAX_EXPORT or AEP_MAX_BODY", map[string]string{"AEP_MAX_BODY": "16MiB"})
	f(32<<20, "SLUICE_MAX_EXPORT", map[string]string{"SLUICE_PROFILE": "edge"})
	f(1000, "SLUICE_MAX_EXPORT or AEP_MAX_BODY", map[string]string{"SLUICE_PROFILE": "edge", "AEP_MAX_BODY": "1000"})
	f(2000, "SLUICE_MAX_EXPORT", map[string]string{"SLUICE_MAX_EXPORT": "2000", "AEP_MAX_BODY": "1000"})
}

// Covers R2360, R2361.
func TestOTLPTakesMoreThanAPostOfEvents(t *testing.T) {
	if slow.Race {
		t.Skip("with the race detector, 20 MB can take longer than the relay allows an export")
	}
	t.Parallel()
	f := fixture.Start(t, nil)
	spans := []string{strings.Replace(relaytest.ChatSpan("s", 1), relaytest.Planted, strings.Repeat("x", 17<<20), 1)}
	for range 10_000 { // one more than AEP_MAX_BATCH
		spans = append(spans, relaytest.ChatSpan("s", len(spans)+1))
	}
	fixture.WantStatusText(t, "export", postExport(t, f, "/v1/traces", fixture.JSON, relaytest.Traces(spans...)), 200, "{}")
	fixture.WantStatusText(t, "sessions", f.Get(t, "/sessions"), 200, `"input_tokens":10001`)
}
