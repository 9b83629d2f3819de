package relaytest

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// gateTimeout ends the wait for requests that a client sends only one after another.
const gateTimeout = 10 * time.Second

// Gate is a proxy that holds a client's first requests until all of them have come. So it shows
// that they overlap, without measuring a time. Any goroutine may use it.
type Gate struct {
	// Immutable after construction.
	URL string

	// Guarded by mu.
	mu          sync.Mutex
	requests    []string
	connections int
}

// StartGate starts a Gate in front of addr. The test fails unless that many requests are
// under way at once.
func StartGate(tb testing.TB, addr string, together int) *Gate {
	g := new(Gate)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	open := make(chan struct{})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if g.record(r) == together {
			close(open)
		}
		select {
		case <-open:
		case <-r.Context().Done():
		case <-time.After(gateTimeout):
		}
		select {
		case <-open:
		default:
			tb.Errorf("want %d requests at once, got %q", together, g.Requests())
		}
		proxy.ServeHTTP(w, r)
	}))
	server.Config.ConnState = g.count
	server.Start()
	tb.Cleanup(server.Close)
	g.URL = server.URL
	return g
}

// record notes a request, and returns how many there have been.
func (g *Gate) record(r *http.Request) int {
	name := r.URL.Path
	if r.URL.Query().Has("watch") {
		name += "?watch"
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.requests = append(g.requests, name)
	return len(g.requests)
}

func (g *Gate) count(_ net.Conn, state http.ConnState) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if state == http.StateNew {
		g.connections++
	}
}

// Requests returns the paths of all requests so far, sorted and joined by spaces. The
// path of a watch request ends with "?watch".
func (g *Gate) Requests() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return strings.Join(slices.Sorted(slices.Values(g.requests)), " ")
}

// Connections returns how many connections clients have opened.
func (g *Gate) Connections() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.connections
}
