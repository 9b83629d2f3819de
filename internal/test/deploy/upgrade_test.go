package deploy

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/follow"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

var socketPaths = []string{"/socket", "/aep", "/xrpc/com.atproto.sync.subscribeRepos"}

// B7, B8: a proxy on the relay's host does not open /aep to outsiders.
func TestBindingIsClosedToOutsiders(t *testing.T) {
	eachProxy(t, func(t *testing.T, kind proxyKind) {
		offer := []string{"Sec-WebSocket-Protocol: aep-0.1"}
		f := start(t, kind, "SLUICE_DATA="+t.TempDir())
		for token, want := range map[string]string{"": "unauthorized", testToken: "session.ready"} {
			w, err := relaytest.DialWS(f.front, "/aep", relaytest.WSOptions{Token: token, Headers: offer})
			if err != nil {
				t.Fatal(err)
			}
			f.send(w, `{"type":"session.opened","payload":{}}`)
			if m := f.message(w); !strings.Contains(string(m.Data), want) {
				t.Errorf("token %q: %s, want %s", token, m.Data, want)
			}
			_ = w.Close()
		}

		f = start(t, kind, "AEP_TOKEN=", "SLUICE_DATA="+t.TempDir())
		handshake := relaytest.HandshakeRequest(serverName, "/aep", relaytest.WSOptions{Headers: offer})
		if r, err := relaytest.Do(f.front, "GET", handshake, patience); err != nil || r.Status != http.StatusForbidden {
			t.Errorf("a relay without a token, by its public name: %+v, %v, want 403", r, err)
		}
	})
}

// HTTP/2 forbids the Upgrade field (RFC 9113, section 8.2.2), and nginx passes
// it on, so that strict clients would discard the whole response.
func TestUpgradeRequiredOverHTTP2(t *testing.T) {
	eachProxy(t, func(t *testing.T, kind proxyKind) {
		f := start(t, kind)
		transport := &http.Transport{TLSClientConfig: f.proxy.clientTLS(t), ForceAttemptHTTP2: true}
		defer transport.CloseIdleConnections()
		c := &http.Client{Transport: transport, Timeout: patience}
		for _, path := range socketPaths {
			r, err := c.Get("https://" + f.proxy.addr + path + "?access_token=" + testToken)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(r.Body)
			_ = r.Body.Close()
			if err != nil || r.ProtoMajor != 2 || r.StatusCode != http.StatusUpgradeRequired ||
				r.Header.Get("Upgrade") != "" || !strings.Contains(string(body), "WebSocket") {
				t.Errorf("%s: %s %s %v %q, %v; want 426 without Upgrade", path, r.Proto, r.Status, r.Header, body, err)
			}
		}
	})
}

// Behind a proxy that drops Upgrade, every WebSocket route answers 426 and the
// client names the cause.
func TestProxyDropsUpgrade(t *testing.T) {
	t.Parallel()
	p := startProxy(t, nginx, startRelay(t).back, append([]string{"proxy_set_header Upgrade ", "# "}, nginx.plain...)...)
	for _, path := range socketPaths {
		handshake := relaytest.HandshakeRequest(serverName, path, relaytest.WSOptions{Token: testToken})
		r, err := relaytest.Do(p.addr, "GET", handshake, patience)
		if err != nil || r.Status != http.StatusUpgradeRequired || !strings.Contains(string(r.Body), "WebSocket") {
			t.Errorf("%s: %+v, %v, want 426 with the reason", path, r, err)
		}
	}
	relay, err := client.New(p.addr, testToken)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err = follow.Follow(ctx, follow.Options{Relay: relay, Socket: true}, &followed{})
	if err == nil || !strings.Contains(err.Error(), "proxy") || !strings.Contains(err.Error(), "Upgrade") {
		t.Errorf("%v, want an error that names the proxy and the header", err)
	}
}
