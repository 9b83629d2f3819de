package edge

import (
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Headers for the client 192.0.2.n, and for a balancer's own health check.
func version1(n byte) string { return fmt.Sprintf("PROXY TCP4 192.0.2.%d 192.0.2.200 4000 443\r\n", n) }

func version2(n byte) string {
	return signature + "\x21\x11\x00\x0c" + string([]byte{192, 0, 2, n, 192, 0, 2, 200, 15, 160, 1, 187})
}

const (
	signature   = "\r\n\r\n\x00\r\nQUIT\n"
	healthCheck = signature + "\x20\x00\x00\x00"

	trustLoopback = "SLUICE_TRUSTED_PROXIES=127.0.0.1"
	refusals      = "sluice_proxy_protocol_refusals_total"
)

// Covers R968.
func TestLimitsFollowTheHeader(t *testing.T) {
	for version, header := range []func(byte) string{version1, version2} {
		for _, plain := range []bool{true, false} {
			t.Run(fmt.Sprintf("version %d, plain %v", version+1, plain), func(t *testing.T) {
				r := start(t, "SLUICE_PROXY_PROTOCOL=plain,tls", trustLoopback, "SLUICE_MAX_CONNS_PER_IP=1")
				first := r.stream(link{plain: plain, header: header(1)}, "")
				r.stream(link{plain: plain, header: header(2)}, "")
				r.wantRefused(link{plain: plain, header: header(1)}, 429, "(SLUICE_MAX_CONNS_PER_IP)")
				forged := r.Request("GET", "/healthz", "X-Forwarded-For: 192.0.2.3")
				if got := r.ask(link{plain: plain, header: header(1)}, forged); got.Status != 429 {
					t.Errorf("a client changed its address with X-Forwarded-For: %d", got.Status)
				}
				r.awaitServed(link{plain: plain, header: healthCheck})
				fixture.NoError(t, first.Close())
				r.awaitServed(link{plain: plain, header: header(1)})
			})
		}
	}
}

// Covers R968.
func TestRefusalAtTheCapFollowsTheHeader(t *testing.T) {
	r := start(t, "SLUICE_PROXY_PROTOCOL=plain,tls", trustLoopback, "SLUICE_MAX_CONNS=1")
	r.stream(link{header: version2(1)}, "")
	r.wantRefused(link{header: version2(2)}, 503, "(SLUICE_MAX_CONNS)")
	r.wantRefused(link{header: version1(2), plain: true}, 503, "(SLUICE_MAX_CONNS)")
}

// Covers R968 and R969.
func TestUntrustedPeerIsClosed(t *testing.T) {
	r := start(t, "SLUICE_PROXY_PROTOCOL=plain,tls", "SLUICE_TRUSTED_PROXIES=192.0.2.200")
	for _, addr := range []string{r.Addr, r.tlsAddr} {
		// The reset may come during the dial, the write or the read.
		if got, err := relaytest.Do(addr, "GET", version1(1)+r.Request("GET", "/healthz"), poll.Patience); err == nil || relaytest.IsTimeout(err) {
			t.Errorf("%s: %v, %v", addr, got, err)
		}
	}
	r.awaitMetric(refusals, "untrusted", 2)
}

// Covers R968.
func TestHeaderIsNeverDetected(t *testing.T) {
	r := start(t, "SLUICE_PROXY_PROTOCOL=tls", trustLoopback)
	if _, err := r.served(trusting()); err == nil {
		t.Error("a handshake without a header succeeds")
	}
	r.awaitMetric(refusals, "invalid", 1)
	r.awaitServed(link{plain: true})
	if got := r.ask(link{plain: true, header: version1(1)}, r.Request("GET", "/healthz")); got.Status != 400 {
		t.Errorf("a header on the other listener: %d", got.Status)
	}

	r = start(t, "SLUICE_PROXY_PROTOCOL=plain", trustLoopback)
	c := r.dial(link{plain: true})
	fixture.NoError(t, c.SendString(r.Request("GET", "/healthz")))
	fixture.NoError(t, c.AwaitEOF(poll.Patience))
	r.awaitMetric(refusals, "invalid", 1)
	r.awaitServed(link{})
}
