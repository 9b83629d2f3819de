package deploy

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// awayStatus is what each proxy answers when it cannot connect to the relay.
var awayStatus = map[string]int{"nginx": http.StatusBadGateway, "haproxy": http.StatusServiceUnavailable, "caddy": http.StatusBadGateway}

// The headers that identify EventSource.
const (
	acceptStream = "Accept: text/event-stream"
	noCache      = "Cache-Control: no-cache"
)

var retryBlock = regexp.MustCompile(`^retry: ([1-4]\d{3}|5000)\n\n$`)

// wantRetry checks that EventSource is told to retry, and returns the block.
func wantRetry(t *testing.T, addr, target string) string {
	t.Helper()
	r := request(t, addr, "GET", target, acceptStream, noCache)
	if r.Status != http.StatusOK || !retryBlock.Match(r.Body) {
		t.Fatalf("%s: %d %q, want 200 and a retry of 1 to 5 s", target, r.Status, r.Body)
	}
	for name, want := range map[string]string{
		"Content-Type": "text/event-stream", "Access-Control-Allow-Origin": "*", "Cache-Control": "no-store",
	} {
		if got := strings.Join(r.Header.Values(name), ", "); got != want {
			t.Errorf("%s: %s is %q, want %q", target, name, got, want)
		}
	}
	return string(r.Body)
}

// While the relay is away EventSource is told to retry. Every other client gets
// an error, which a page can read.
func TestRelayAway(t *testing.T) {
	eachProxy(t, func(t *testing.T, kind proxyKind) {
		f := startPlain(t, kind)
		if err := f.shutdown(); err != nil {
			t.Fatal(err)
		}
		first := wantRetry(t, f.front, "/stream")
		poll.Until(t, "another retry time", func() bool { return wantRetry(t, f.front, "/stream?from=all&live=1") != first })

		refused := func(method, target string, headers ...string) {
			t.Helper()
			r := request(t, f.front, method, target, headers...)
			if r.Status != awayStatus[kind.name] || r.Header.Get("Access-Control-Allow-Origin") != "*" ||
				r.Header.Get("Content-Type") != "text/plain" || !strings.Contains(string(r.Body), "relay is unavailable") {
				t.Errorf("%s %s %q: %d %v %q", method, target, headers, r.Status, r.Header, r.Body)
			}
		}
		refused("GET", "/stream", acceptStream)
		refused("GET", "/stream", noCache)
		refused("GET", "/stream?from=all&live=0", acceptStream, noCache)
		refused("GET", "/healthz", acceptStream, noCache)
		refused("GET", "/index.html")
		refused("POST", "/stream", acceptStream, noCache, "Content-Length: 0")
		refused("POST", "/events", acceptStream, noCache, "Content-Length: 0")
		refused("OPTIONS", "/healthz")

		r := request(t, f.front, "OPTIONS", "/stream", "Origin: https://dashboard.example", "Access-Control-Request-Method: GET")
		if r.Status != http.StatusOK || !strings.Contains(r.Header.Get("Access-Control-Allow-Headers"), "authorization") {
			t.Errorf("preflight: %d %v", r.Status, r.Header)
		}
	})
}

// startBackend puts a proxy without TLS in front of a stand-in for the relay.
func startBackend(t *testing.T, kind proxyKind, handler http.HandlerFunc, pairs ...string) *proxy {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return startProxy(t, kind, server.Listener.Addr().String(), append(pairs, kind.plain...)...)
}

// A relay that dies before it answers counts as away.
func TestRelayClosesWithoutAnswer(t *testing.T) {
	eachProxy(t, func(t *testing.T, kind proxyKind) {
		p := startBackend(t, kind, func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/stream" {
				panic(http.ErrAbortHandler)
			}
		})
		wantRetry(t, p.addr, "/stream")
	})
}

// The proxies leave the relay's own refusals as they are.
func TestRefusalsPassUnchanged(t *testing.T) {
	eachProxy(t, func(t *testing.T, kind proxyKind) {
		p := startBackend(t, kind, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/stream" {
				http.Error(w, "busy", http.StatusServiceUnavailable)
			}
		})
		r := request(t, p.addr, "GET", "/stream", acceptStream, noCache)
		if r.Status != http.StatusServiceUnavailable || string(r.Body) != "busy\n" || r.Header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%d %v %q", r.Status, r.Header, r.Body)
		}
	})
}

// HAProxy sends nothing to a relay that is alive but not ready, unless the
// operator enables the backup line.
func TestHAProxyFollowsReadiness(t *testing.T) {
	t.Parallel()
	var unready atomic.Bool
	handler := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" && unready.Load() {
			http.Error(w, "draining", http.StatusServiceUnavailable)
		}
	}
	shipped := startBackend(t, haproxy, handler)
	backup := startBackend(t, haproxy, handler, "#server unready", "server unready")
	status := func(p *proxy) int { return request(t, p.addr, "GET", "/healthz").Status }

	unready.Store(true)
	poll.Until(t, "HAProxy to stop forwarding", func() bool { return status(shipped) == http.StatusServiceUnavailable })
	poll.Until(t, "HAProxy to use the backup", func() bool { return strings.Contains(backup.logged(t), "is DOWN") })
	if got := status(backup); got != http.StatusOK {
		t.Errorf("with the backup line: %d", got)
	}
	unready.Store(false)
	poll.Until(t, "HAProxy to forward again", func() bool { return status(shipped) == http.StatusOK })
}
