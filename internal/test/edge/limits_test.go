package edge

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// wantRefused checks the answers that a client gets at a cap.
func (r *rig) wantRefused(l link, status int, setting string) {
	r.t.Helper()
	got := r.ask(l, r.Request("GET", "/healthz"))
	if got.Status != status || !strings.Contains(string(got.Body), setting) || got.Header.Get("Retry-After") != "1" {
		r.t.Errorf("got %s%s, want %d and %s", got.Head, got.Body, status, setting)
	}
	got = r.ask(l, r.Request("GET", "/stream", "Accept: text/event-stream", "Cache-Control: no-cache"))
	if got.Status != 200 || !strings.HasPrefix(string(got.Body), "retry: ") {
		r.t.Errorf("an EventSource got %d %q, want a time to retry", got.Status, got.Body)
	}
}

// awaitServed repeats a request until there is room for it.
func (r *rig) awaitServed(l link) {
	r.t.Helper()
	poll.Until(r.t, "room for a request", func() bool { return r.ask(l, r.Request("GET", "/healthz")).Status == 200 })
}

// Covers R960.
func TestListenersShareTheConnectionCap(t *testing.T) {
	r := start(t, "SLUICE_MAX_CONNS=2")
	r.stream(link{plain: true}, "")
	s := r.stream(link{}, "")
	r.wantRefused(link{}, 503, "(SLUICE_MAX_CONNS)")
	r.wantRefused(link{plain: true}, 503, "(SLUICE_MAX_CONNS)")
	fixture.NoError(t, s.Close())
	r.awaitServed(link{})
}

// Covers R969.
func TestUnfinishedHandshakesCountForTheirAddress(t *testing.T) {
	r := start(t, "SLUICE_MAX_CONNS_PER_IP=2")
	r.dial(link{})
	partial := r.dial(link{})
	fixture.NoError(t, partial.SendString("\x16\x03\x01\x02\x00\x01"))
	r.awaitMetric("sluice_tls_handshakes_open", "", 2)
	r.wantRefused(link{}, 429, "(SLUICE_MAX_CONNS_PER_IP)")
	fixture.NoError(t, partial.Close())
	r.awaitServed(link{})
	r.awaitMetric("sluice_tls_handshakes_total", "failed", 1)
}

// A peer that never finishes must not hold the last connection for the usual 10 s.
func TestHangingHandshakeYieldsNearTheCap(t *testing.T) {
	t.Parallel()
	r := start(t, "SLUICE_MAX_CONNS=1")
	hanging := r.dial(link{})
	fixture.NoError(t, hanging.AwaitEOF(9*time.Second))
	r.awaitMetric("sluice_tls_handshakes_total", "timeout", 1)
	r.awaitServed(link{})
}
