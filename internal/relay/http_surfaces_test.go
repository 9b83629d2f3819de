package relay_test

import (
	"compress/gzip"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// The tests in this file cover HTTP behaviour that all surfaces share.

func gzipped(text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

// Covers R31.
func TestHeadAnswersLikeGet(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t)
	fixture.WantStatusText(t, "push", f.PostTo(t, "/v1/events", fixture.PushBody, fixture.PublishAuth), 200, "")
	c := f.Connect(t) // one connection: a stray body would break the next response
	for target, status := range map[string]int{
		"/healthz": 200, "/readyz": 200, "/events": 200, "/.well-known/aep": 200, "/connections": 200,
		"/stream": 200, "/stream?live=0": 200, "/stream?filter=x": 400, "/socket": 426, "/nothing": 404,
		"/health": 200, "/v1/events?ownerId=o": 200, "/v1/events/wait?ownerId=o": 200,
		"/v1/status?ownerId=o": 200, "/v1/usage?ownerId=o": 200,
		"/xrpc/_health": 200, fixture.FirehosePath: 426, "/aep": 426,
	} {
		head := exchangeHead(t, c, f.Request("HEAD", target, fixture.PublishAuth))
		if head.Status != status {
			t.Errorf("HEAD %s: %d, want %d", target, head.Status, status)
		}
		if target == "/stream" {
			if n := f.Health(t).Subscribers; n != 0 || head.Header.Get("Content-Type") != "text/event-stream" {
				t.Errorf("HEAD /stream: %d subscribers, %v", n, head.Header)
			}
			continue
		}
		get := f.Get(t, target)
		if get.Status != status || get.Header.Get("Content-Type") != head.Header.Get("Content-Type") {
			t.Errorf("%s: GET is %d %v, HEAD has %v", target, get.Status, get.Header, head.Header)
		}
	}
	fixture.WantStatusText(t, "last request", exchangeHead(t, c, f.Request("HEAD", "/healthz")), 200, "")
}

// Covers R31.
func TestNoCacheMayKeepAnAnswerUnlessItSaysSo(t *testing.T) {
	t.Parallel()
	relay := fixture.StartAllSurfaces(t)
	f := func(method, target, want string, headers ...string) {
		t.Helper()
		res := exchangeHead(t, relay.Connect(t), relay.Request(method, target, headers...))
		if got := strings.Join(res.Header.Values("Cache-Control"), "|"); got != want {
			t.Errorf("%s %s: %d with Cache-Control %q, want %q", method, target, res.Status, got, want)
		}
	}
	for _, method := range []string{"GET", "HEAD"} {
		for _, target := range []string{
			"/healthz", "/readyz", "/events", "/.well-known/aep", "/connections", "/sessions", "/stream?filter=x", "/socket",
			"/nothing", "/health", "/v1/status?ownerId=o", "/xrpc/_health", "/xrpc/nothing", fixture.FirehosePath, "/aep",
		} {
			f(method, target, "no-store", fixture.PublishAuth)
			f(method, target, "no-store")
		}
		f(method, "/stream", "no-cache, no-store, no-transform", fixture.PublishAuth)
		f(method, "/client.mjs", "no-cache")
	}
	f("OPTIONS", "/stream", "")
	f("POST", "/nothing", "", "Content-Length: 0")
	f("GET", "/socket", "", fixture.PublishAuth, "Upgrade: websocket", "Connection: Upgrade",
		"Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: MDEyMzQ1Njc4OWFiY2RlZg==")
}

// Covers R48.
func TestGzipOnEveryPostRoute(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t, "AEP_MAX_BODY", "1000000")
	event := relaytest.Padded("s", 1, "info", 300_000).JSON()
	bomb := strings.Repeat(gzipped(strings.Repeat(" ", 1<<20)), 64)
	for _, c := range []struct {
		path, body string
		status     int
		limit      string // what the refusal of the bomb names, "" to skip it
	}{
		{"/events", event, 202, "1000000 bytes (AEP_MAX_BODY)"},
		{"/firehose/publish", fixture.IdentityFrame(t, 1), 200, "FIREHOSE_MAX_FRAME_BYTES"},
		{"/v1/events", fixture.PushBody, 200, ""},
		{"/v1/streams/compact", `{"ownerId":"o","streamIds":["AAAAAAAAAAAAAAAAAAAAAA"]}`, 200, "bytes ("},
		{"/v1/owner/close", `{"ownerId":"o"}`, 200, "bytes ("},
	} {
		post := func(coding, body string) *relaytest.Response {
			return f.PostTo(t, c.path, body, fixture.PublishAuth, "Content-Encoding: "+coding)
		}
		packed := gzipped(c.body)
		fixture.WantStatusText(t, c.path+" zstd", post("zstd", c.body), 415, "zstd")
		fixture.WantStatusText(t, c.path+" truncated", post("gzip", packed[:len(packed)-1]), 400, "gzip")
		if c.limit != "" {
			fixture.WantStatusText(t, c.path+" bomb", post("gzip", bomb), 413, c.limit)
		}
		fixture.WantStatusText(t, c.path, post("gzip", packed), c.status, "")
	}
	fixture.WantTexts(t, "held", f.Held(t), []string{event})
}

// Covers R40.
func TestRepeatedAuthorization(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t)
	const wrong, basic = "Authorization: Bearer other", "Authorization: Basic eDp5"
	for _, c := range []struct {
		target, body string // without a body it is a handshake
		status       int
	}{
		{"/events", relaytest.Event{Session: "s"}.JSON(), 202},
		{"/v1/events", fixture.PushBody, 200},
		{"/firehose/publish", fixture.IdentityFrame(t, 1), 200},
		{"/socket", "", 101},
		{"/socket?access_token=" + fixture.Token, "", 101},
		{"/aep", "", 101},
		{"/aep?access_token=" + fixture.Token, "", 101},
	} {
		send := func(headers ...string) *relaytest.Response {
			if c.body != "" {
				return f.PostTo(t, c.target, c.body, headers...)
			}
			return handshakeHead(t, f, c.target, headers...)
		}
		fixture.WantStatusText(t, c.target+" equal", send(fixture.PublishAuth, fixture.PublishAuth), c.status, "")
		fixture.WantStatusText(t, c.target+" Basic first", send(basic, fixture.PublishAuth), c.status, "")
		fixture.WantStatusText(t, c.target+" Basic last", send(fixture.PublishAuth, basic), c.status, "")
		fixture.WantStatusText(t, c.target+" Basic between", send(fixture.PublishAuth, basic, wrong), 401, "")
		fixture.WantStatusText(t, c.target+" right first", send(fixture.PublishAuth, wrong), 401, "")
		fixture.WantStatusText(t, c.target+" wrong first", send(wrong, fixture.PublishAuth), 401, "")
	}
}

func handshakeHead(t *testing.T, f *fixture.Relay, target string, headers ...string) *relaytest.Response {
	t.Helper()
	o := relaytest.WSOptions{Headers: append(headers, "Sec-WebSocket-Protocol: aep-0.1")}
	return exchangeHead(t, f.Connect(t), relaytest.HandshakeRequest(f.Addr, target, o))
}

// Covers R33.
func TestRepeatedQueryParameter(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t)
	for _, q := range []string{fixture.Token + "&access_token=x", "x&access%5Ftoken=" + fixture.Token} {
		for _, path := range []string{"/socket", "/aep", "/stream", "/connections"} {
			fixture.WantStatusText(t, path, handshakeHead(t, f, path+"?access_token="+q), 400, "")
		}
	}
	same := "?access_token=" + fixture.Token + "&access_token=" + fixture.Token + "&session_id=s&session_id=%73"
	for path, status := range map[string]int{"/socket": 101, "/aep": 101, "/connections": 200} {
		fixture.WantStatusText(t, path, handshakeHead(t, f, path+same), status, "")
	}
	fixture.WantStatusText(t, "equal", f.Get(t, "/stream?live=0&filter={}&filter=%7B%7D&capture=&capture", fixture.PublishAuth), 200, "")
	wantReadable(t, "filter", f.Get(t, "/stream?live=0&filter=&filter=%7B%7D"), 400, "filter")
	wantReadable(t, "capture", f.Get(t, "/stream?live=0&capture=full&capture=none"), 400, "capture")
}

// Covers R31.
func TestWebSocketRoutesRequireUpgrade(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t)
	for _, path := range []string{"/socket", "/aep", fixture.FirehosePath} {
		for header, want := range map[string]string{
			"Accept: */*": "websocket|Upgrade", "Via: 1.1 proxy": "|", "X-Forwarded-For: 192.0.2.1": "|",
		} {
			r := f.Get(t, path, header)
			fixture.WantStatusText(t, path, r, 426, "proxy")
			if got := r.Header.Get("Upgrade") + "|" + r.Header.Get("Connection"); got != want {
				t.Errorf("%s with %s: Upgrade|Connection is %q, want %q", path, header, got, want)
			}
		}
	}
}

// Paths of a surface that is off follow the AEP route table, and without the AEP
// surface only the probes are served. Covers S2.
func TestSurfaces(t *testing.T) {
	f := fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aep"})
	if got := f.Push(t, "/v1/events"); got == http.StatusOK {
		t.Errorf("sync is off and a push is %d", got)
	}
	f = fixture.Start(t, map[string]string{"SLUICE_SURFACES": "sync"})
	for _, path := range []string{"/stream", "/connections", "/socket", "/"} {
		if got := f.Do(t, "GET", f.Request("GET", path)).Status; got != http.StatusNotFound {
			t.Errorf("aep is off and %s is %d", path, got)
		}
	}
	if got := f.Push(t, "/v1/events"); got != http.StatusOK {
		t.Errorf("push: %d", got)
	}
}
