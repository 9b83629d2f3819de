package relay_test

import (
	"compress/gzip"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// The tests in this file cover HTTP behaviour that all surfaces share.

// startAllSurfaces starts a relay whose four surfaces all accept testToken.
func startAllSurfaces(t *testing.T, pairs ...string) *fixture {
	t.Helper()
	return startTokenRelay(t, firehoseEnv(append(pairs,
		"SLUICE_SURFACES", "aep,aepws,sync,firehose", "AEPWS_TOKEN", testToken)...))
}

func gzipped(text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

// postTo posts body with the headers that the route needs, except for a token.
func (f *fixture) postTo(t *testing.T, path, body string, headers ...string) *relaytest.Response {
	t.Helper()
	if strings.HasPrefix(path, "/events") {
		headers = append(headers, "AEP-Version: 0.1", "Content-Type: application/json")
	}
	headers = append(headers, fmt.Sprintf("Content-Length: %d", len(body)))
	return f.do(t, "POST", f.request("POST", path, headers...)+body)
}

// Covers R31.
func TestHeadAnswersLikeGet(t *testing.T) {
	t.Parallel()
	f := startAllSurfaces(t)
	wantStatusText(t, "push", f.postTo(t, "/v1/events", pushBody, publishAuth), 200, "")
	c := f.connect(t) // one connection: a stray body would break the next response
	for target, status := range map[string]int{
		"/healthz": 200, "/readyz": 200, "/events": 200, "/.well-known/aep": 200, "/connections": 200,
		"/stream": 200, "/stream?live=0": 200, "/stream?filter=x": 400, "/socket": 426, "/nothing": 404,
		"/health": 200, "/v1/events?ownerId=o": 200, "/v1/events/wait?ownerId=o": 200,
		"/v1/status?ownerId=o": 200, "/v1/usage?ownerId=o": 200,
		"/xrpc/_health": 200, streamPath: 426, "/aep": 426,
	} {
		head := exchangeHead(t, c, f.request("HEAD", target, publishAuth))
		if head.Status != status {
			t.Errorf("HEAD %s: %d, want %d", target, head.Status, status)
		}
		if target == "/stream" {
			if n := f.health(t).Subscribers; n != 0 || head.Header.Get("Content-Type") != "text/event-stream" {
				t.Errorf("HEAD /stream: %d subscribers, %v", n, head.Header)
			}
			continue
		}
		get := f.get(t, target)
		if get.Status != status || get.Header.Get("Content-Type") != head.Header.Get("Content-Type") {
			t.Errorf("%s: GET is %d %v, HEAD has %v", target, get.Status, get.Header, head.Header)
		}
	}
	wantStatusText(t, "last request", exchangeHead(t, c, f.request("HEAD", "/healthz")), 200, "")
}

// Covers R48.
func TestGzipOnEveryPostRoute(t *testing.T) {
	t.Parallel()
	f := startAllSurfaces(t, "AEP_MAX_BODY", "1000000")
	event := relaytest.Padded("s", 1, "info", 300_000).JSON()
	bomb := strings.Repeat(gzipped(strings.Repeat(" ", 1<<20)), 64)
	for _, c := range []struct {
		path, body string
		status     int
		limit      string // what the refusal of the bomb names, "" to skip it
	}{
		{"/events", event, 202, "1000000 bytes (AEP_MAX_BODY)"},
		{"/firehose/publish", identityFrame(t, 1), 200, "FIREHOSE_MAX_FRAME_BYTES"},
		{"/v1/events", pushBody, 200, ""},
		{"/v1/streams/compact", `{"ownerId":"o","streamIds":["AAAAAAAAAAAAAAAAAAAAAA"]}`, 200, "bytes ("},
		{"/v1/owner/close", `{"ownerId":"o"}`, 200, "bytes ("},
	} {
		post := func(coding, body string) *relaytest.Response {
			return f.postTo(t, c.path, body, publishAuth, "Content-Encoding: "+coding)
		}
		packed := gzipped(c.body)
		wantStatusText(t, c.path+" zstd", post("zstd", c.body), 415, "zstd")
		wantStatusText(t, c.path+" truncated", post("gzip", packed[:len(packed)-1]), 400, "gzip")
		if c.limit != "" {
			wantStatusText(t, c.path+" bomb", post("gzip", bomb), 413, c.limit)
		}
		wantStatusText(t, c.path, post("gzip", packed), c.status, "")
	}
	wantTexts(t, "held", f.held(t), []string{event})
}

// Covers R40.
func TestRepeatedAuthorization(t *testing.T) {
	t.Parallel()
	f := startAllSurfaces(t)
	const wrong = "Authorization: Bearer other"
	for _, c := range []struct {
		target, body string // without a body it is a handshake
		status       int
	}{
		{"/events", relaytest.Event{Session: "s"}.JSON(), 202},
		{"/v1/events", pushBody, 200},
		{"/firehose/publish", identityFrame(t, 1), 200},
		{"/socket", "", 101},
		{"/socket?access_token=" + testToken, "", 101},
		{"/aep", "", 101},
		{"/aep?access_token=" + testToken, "", 101},
	} {
		send := func(headers ...string) *relaytest.Response {
			if c.body != "" {
				return f.postTo(t, c.target, c.body, headers...)
			}
			return f.handshakeHead(t, c.target, headers...)
		}
		wantStatusText(t, c.target+" equal", send(publishAuth, publishAuth), c.status, "")
		wantStatusText(t, c.target+" right first", send(publishAuth, wrong), 401, "")
		wantStatusText(t, c.target+" wrong first", send(wrong, publishAuth), 401, "")
	}
}

func (f *fixture) handshakeHead(t *testing.T, target string, headers ...string) *relaytest.Response {
	t.Helper()
	o := relaytest.WSOptions{Headers: append(headers, "Sec-WebSocket-Protocol: aep-0.1")}
	return exchangeHead(t, f.connect(t), relaytest.HandshakeRequest(f.addr, target, o))
}

// Covers R33.
func TestRepeatedQueryParameter(t *testing.T) {
	t.Parallel()
	f := startAllSurfaces(t)
	for _, q := range []string{testToken + "&access_token=x", "x&access%5Ftoken=" + testToken} {
		for _, path := range []string{"/socket", "/aep", "/stream", "/connections"} {
			wantStatusText(t, path, f.handshakeHead(t, path+"?access_token="+q), 400, "")
		}
	}
	wantReadable(t, "filter", f.get(t, "/stream?live=0&filter=&filter=%7B%7D"), 400, "filter")
	wantReadable(t, "capture", f.get(t, "/stream?live=0&capture=full&capture=none"), 400, "capture")
}

// Covers R31.
func TestWebSocketRoutesRequireUpgrade(t *testing.T) {
	t.Parallel()
	f := startAllSurfaces(t)
	for _, path := range []string{"/socket", "/aep", streamPath} {
		for header, want := range map[string]string{
			"Accept: */*": "websocket|Upgrade", "Via: 1.1 proxy": "|", "X-Forwarded-For: 192.0.2.1": "|",
		} {
			r := f.get(t, path, header)
			wantStatusText(t, path, r, 426, "proxy")
			if got := r.Header.Get("Upgrade") + "|" + r.Header.Get("Connection"); got != want {
				t.Errorf("%s with %s: Upgrade|Connection is %q, want %q", path, header, got, want)
			}
		}
	}
}
