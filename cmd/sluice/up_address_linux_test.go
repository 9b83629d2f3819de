package main

import (
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// tunnelTo returns the address of a forward proxy that connects every name to server.
func tunnelTo(t *testing.T, server *httptest.Server) string {
	tunnel := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		to, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			t.Error(err)
			return
		}
		defer to.Close()
		from, _, _ := http.NewResponseController(w).Hijack() // HTTP/1 allows it
		defer from.Close()
		_, _ = io.WriteString(from, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(from, to) }()
		_, _ = io.Copy(to, from)
	}))
	t.Cleanup(tunnel.Close)
	return tunnel.URL
}

// R2143, R2144
func TestUpGivesAPhoneItsOwnToken(t *testing.T) {
	const address = "https://example.com" // the name in httptest's certificate
	l := newLaptop(t)
	for _, bad := range []string{"http://example.com", "example.com", "https://localhost", "https://"} {
		l.expect("", "up --address "+bad, cmdline.ExitUsage, "--address")
	}
	l.start(nil, l.firstUp()+" --address "+address, upReady).stop()
	up := l.start(nil, "up", upReady)
	up.await("let your proxy pass " + address)
	relay, err := url.Parse(up.url())
	fixture.NoError(t, err)
	var sent atomic.Value
	proxy := httptest.NewTLSServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		sent.Store(r.In.Header.Get("Authorization"))
		r.Out.URL.Scheme, r.Out.URL.Host = relay.Scheme, relay.Host
		r.SetXForwarded()
	}})
	defer proxy.Close()
	l.write(l.home+"/ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})))

	token := strings.TrimSpace(l.read(l.state("up/phone.token")))
	for _, line := range []string{"open --qr", "open --qr --url " + address} {
		sent.Store("")
		open := l.start(nil, line+" --ca-file "+l.home+"/ca.pem", "Clear the screen", "HTTPS_PROXY="+tunnelTo(t, proxy))
		fixture.NoError(t, open.cmd.Wait())
		if out := open.output.String(); !strings.HasPrefix(out, address+"/\n") || strings.Contains(out, "this token may") || sent.Load() != "Bearer "+token {
			t.Errorf("%s sent %q, and says:\n%s", line, sent.Load(), out)
		}
	}
	l.write(l.home+"/phone", token)
	asPhone := " --url " + up.url() + " --token-file " + l.home + "/phone"
	l.expect("", "sessions"+asPhone, 0, "")
	l.expect(cmdtest.Event, "emit"+asPhone, cmdline.ExitFailed, "403")
	up.stop()

	up = l.start(nil, "up --address none", upReady)
	l.expect("", "sessions"+asPhone, cmdline.ExitFailed, "401")
	l.expect("", "open --qr", cmdline.ExitUsage, "sluice up --address")
	up.stop()
}
