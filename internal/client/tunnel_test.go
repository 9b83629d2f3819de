package client

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

// greet accepts a WebSocket and sends the request's credentials back.
func greet(w http.ResponseWriter, r *http.Request) {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	_ = conn.Write(r.Context(), websocket.MessageText, []byte(r.Header.Get("Authorization")+r.Header.Get("Proxy-Authorization")))
	_ = conn.CloseNow()
}

// behind returns a relay that greets, reached through a forward proxy.
func behind(t *testing.T, proxy *httptest.Server) *Relay {
	t.Helper()
	t.Cleanup(proxy.Close)
	server := httptest.NewServer(http.HandlerFunc(greet))
	t.Cleanup(server.Close)
	r, err := New(server.URL, "token")
	if err != nil {
		t.Fatal(err)
	}
	u, _ := url.Parse(proxy.URL)
	u.User = url.UserPassword("me", "secret")
	transport := r.HTTP.Transport.(*http.Transport)
	transport.Proxy = http.ProxyURL(u)
	transport.TLSClientConfig = proxy.Client().Transport.(*http.Transport).TLSClientConfig
	return r
}

func TestWebSocketUsesConnect(t *testing.T) {
	proxy := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect {
			w.WriteHeader(http.StatusTeapot)
			return
		}
		if r.Header.Get("Proxy-Authorization") != "Basic bWU6c2VjcmV0" || r.Header.Get("Authorization") != "" {
			t.Errorf("CONNECT has the header %v", r.Header)
		}
		far, err := net.Dial("tcp", r.Host)
		if err != nil {
			t.Error(err)
			return
		}
		defer far.Close()
		near, _, _ := http.NewResponseController(w).Hijack()
		defer near.Close()
		fmt.Fprint(near, "HTTP/1.0 200 Connection established\r\n\r\n")
		go func() { _, _ = io.Copy(far, near) }()
		_, _ = io.Copy(near, far)
	})
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		r := behind(t, start(proxy))
		conn, err := r.DialSocket(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if _, text, err := conn.Read(t.Context()); string(text) != "Bearer token" {
			t.Errorf("the relay got the credentials %q: %v", text, err)
		}
		_ = conn.CloseNow()
		resp, err := r.HTTP.Get(r.URL("/healthz", nil))
		if err != nil || resp.StatusCode != http.StatusTeapot {
			t.Fatalf("a plain request needs no tunnel: %v, %v", resp, err)
		}
		_ = resp.Body.Close()
	}
}

func TestProxyRefusesConnect(t *testing.T) {
	f := func(status int, forwardsUpgrade, final bool, want string) {
		t.Helper()
		r := behind(t, httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodConnect {
				w.WriteHeader(status)
				return
			}
			if !forwardsUpgrade {
				r.Header.Del("Upgrade")
			}
			greet(w, r)
		})))
		conn, err := r.DialSocket(t.Context())
		if err == nil {
			_ = conn.CloseNow()
		}
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "secret") || Refused(err) != final {
			t.Errorf("%d: %v, want %s", status, err, want)
		}
	}
	f(403, true, false, "<nil>")
	f(403, false, true, "the proxy refuses with 403 Forbidden: CONNECT 127.0.0.1:")
	f(407, true, true, "the proxy refuses with 407")
	f(502, true, false, "the proxy answers 502 Bad Gateway")
}
