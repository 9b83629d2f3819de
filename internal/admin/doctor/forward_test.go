package doctor

import (
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
)

// A forward proxy drops Upgrade, so WebSockets need CONNECT.
func TestForwardProxy(t *testing.T) {
	t.Parallel()
	relay := startRelay(t)
	through := func(connect http.HandlerFunc) map[string]Finding {
		proxy, err := url.Parse(front{
			request: func(r *http.Request) { r.Header.Del("Upgrade") },
			respond: func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method == http.MethodConnect {
					connect(w, r)
				}
				return r.Method == http.MethodConnect
			},
		}.start(t, relay))
		if err != nil {
			t.Fatal(err)
		}
		c, err := client.New(relay, "")
		if err != nil {
			t.Fatal(err)
		}
		c.HTTP.Transport.(*http.Transport).Proxy = http.ProxyURL(proxy)
		return examineClient(t, c, Options{})
	}

	found := through(func(w http.ResponseWriter, _ *http.Request) {
		if err := tunnel(w, strings.TrimPrefix(relay, "http://")); err != nil {
			t.Error(err)
		}
	})
	want(t, found, "websocket", OK)
	want(t, found, "aepws", OK, "anyone")

	found = through(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	want(t, found, "websocket", Fail, "403", "allow CONNECT")
	want(t, found, "aepws", Skip, "cannot tell") // the 403 is not the relay's
}

// tunnel answers CONNECT and copies both ways until one side closes.
func tunnel(w http.ResponseWriter, addr string) error {
	back, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer func() { _ = back.Close() }()
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(conn, io.MultiReader(strings.NewReader("HTTP/1.1 200 OK\r\n\r\n"), back))
		_ = conn.Close()
	}()
	_, _ = io.Copy(back, conn)
	return nil
}
