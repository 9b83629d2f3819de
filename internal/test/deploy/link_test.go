package deploy

import (
	"log/slog"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"
)

// link is an HTTP connection to a relay that a test can interrupt.
type link struct {
	*httptest.Server
	down sync.Mutex // held during an interruption
}

func startLink(t *testing.T, backend string) *link {
	l := &link{}
	l.Server = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			l.down.Lock()
			defer l.down.Unlock()
			r.SetURL(&url.URL{Scheme: "http", Host: backend})
		},
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0),
	})
	t.Cleanup(func() { l.CloseClientConnections(); l.Close() })
	return l
}

// interrupt drops all connections and holds new requests until f has returned.
func (l *link) interrupt(f func()) {
	l.down.Lock()
	defer l.down.Unlock()
	l.CloseClientConnections()
	f()
}
