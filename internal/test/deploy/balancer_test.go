package deploy

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

var haproxyTCP = proxyKind{name: "haproxy", snippet: "haproxy-tcp.cfg", configure: func(t *testing.T, p *proxy, snippet string) (string, []string) {
	return exchange(t, snippet,
		"maxconn 50000", "maxconn 1000",
		"log /dev/log local0", "log stdout format raw local0",
		"option tcplog", "option tcplog\n    option log-health-checks",
		"bind :443", "bind "+p.addr,
		"127.0.0.1:8443", p.backend), []string{"-db", "-f"}
}}

// R950, R951: behind HAProxy in TCP mode, limits count clients, and the health
// check reads /readyz.
func TestHAProxySendsThePROXYProtocol(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"send-proxy", "send-proxy-v2"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			e := startEdge(t, "SLUICE_PROXY_PROTOCOL=tls", "SLUICE_TRUSTED_PROXIES=127.0.0.1", "SLUICE_MAX_CONNS_PER_IP=2")
			f := e.deployment
			f.proxy = startProxy(t, haproxyTCP, e.relay.TLSAddr(), " send-proxy-v2 ", " "+version+" ")
			f.proxy.caFile = e.caFile
			poll.Until(t, "a health check", func() bool { return strings.Contains(f.proxy.logged(t), "Health check") })
			if log := f.proxy.logged(t); !strings.Contains(log, "Layer7 check passed, code: 200") {
				t.Fatalf("the health check fails:\n%s", log)
			}

			first, second := f.proxy.tunnel(t, "127.0.0.2"), f.proxy.tunnel(t, "127.0.0.3")
			streams := []*relaytest.Stream{f.live(first), f.live(first), f.live(second)}
			if r := f.ask("/stream", first).Response; r.Status != http.StatusTooManyRequests {
				t.Errorf("third connection of a client: %d, want 429", r.Status)
			}
			f.front = second
			f.socket()
			event := relaytest.Padded("s", 0, "", 100_000).JSON()
			f.post(event)
			for _, s := range streams {
				if got := f.block(s, "data: ").Data; got != event {
					t.Errorf("got %.100s", got)
				}
			}
		})
	}
}
