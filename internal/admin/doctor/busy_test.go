package doctor

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R3042.
func TestAFullRelayIsNoProxyFault(t *testing.T) {
	t.Parallel()
	full := startRelay(t, "SLUICE_MAX_CONNS=1")
	conn, err := relaytest.Dial(strings.TrimPrefix(full, "http://"))
	fixture.NoError(t, err)
	defer conn.Close()
	fixture.NoError(t, conn.SendString("GET /stream HTTP/1.1\r\nHost: localhost\r\n\r\n"))
	_, err = conn.ReadHead(patience)
	fixture.NoError(t, err)

	for _, address := range []string{full, front{}.start(t, full)} {
		found := examine(t, address, "", Options{})
		want(t, found, "health", Fail, "too many connections", "raise SLUICE_MAX_CONNS")
		want(t, found, "stream", Skip, "the relay refuses requests")
	}

	// A relay that fills up during the checks has not stopped.
	var filled atomic.Bool
	toFull := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(full, "http://")})
	filling := front{respond: func(w http.ResponseWriter, r *http.Request) bool {
		if !filled.Load() {
			return false
		}
		toFull.ServeHTTP(w, r)
		return true
	}}.start(t, startRelay(t))
	found := examine(t, filling, "", Options{Each: func(f Finding) {
		if f.Check == "keep-alive" {
			filled.Store(true)
		}
	}})
	want(t, found, "websocket", Fail, "raise SLUICE_MAX_CONNS")
	for _, f := range found {
		if strings.Contains(f.Advice, "proxy") || f.Advice == adviceStopped {
			t.Error(f.Line(false))
		}
	}
}
