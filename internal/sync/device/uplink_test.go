package device

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// deepLine is a slow uplink with one large buffer, as in a modem or a proxy. It
// takes each request at once, and carries them in order even if their sender has
// given up. It runs in simulated time.
type deepLine struct {
	relay *badLine // answers the requests

	mu sync.Mutex
	// Guarded by mu.
	rate           int       // bytes a second
	free           time.Time // when the buffer is empty
	sent, requests int       // of bodies
	chunks         map[string]bool
}

func onDeepLine(t *testing.T, rate int, test func(*testing.T, *deepLine, *link)) {
	onLine(t, fmt.Sprint(rate), &badLine{}, func(t *testing.T, relay *badLine, l *link, r *remote) {
		n := &deepLine{relay: relay, rate: rate, chunks: map[string]bool{}}
		var conns sync.WaitGroup
		defer conns.Wait()
		defer r.http.CloseIdleConnections()
		r.http.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			conns.Go(func() { n.serve(far) })
			return near, nil
		}
		test(t, n, l)
	})
}

func (n *deepLine) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	for in := bufio.NewReader(conn); ; {
		req, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		body, _ := io.ReadAll(req.Body)
		time.Sleep(time.Until(n.queue(len(body))))
		status, answer := http.StatusOK, n.relay.answer(req, body)
		n.mu.Lock()
		if req.Method != http.MethodHead {
			n.chunks[req.URL.Path] = true
		} else if answer = ""; !n.chunks[req.URL.Path] {
			status = http.StatusNotFound
		}
		n.mu.Unlock()
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s", status, len(answer), answer)
	}
}

// queue returns when a request with a body of size bytes arrives.
func (n *deepLine) queue(size int) time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sent, n.requests = n.sent+size, n.requests+min(size, 1)
	n.free = time.Now().Add(max(time.Until(n.free), 0) + time.Duration(size)*time.Second/time.Duration(n.rate))
	return n.free
}

// pushRows writes and pushes count rows, and wants each to be sent once.
func (n *deepLine) pushRows(t *testing.T, l *link, count int) {
	t.Helper()
	before := n.relay.pushed
	for i := range count {
		put(t, l.d, fmt.Sprint(i), strings.Repeat("x", 25_000))
	}
	err := l.push(t.Context())
	time.Sleep(time.Until(n.queue(0)) + time.Second)
	if got := n.relay.pushed - before; err != nil || got != count {
		t.Errorf("%d events were sent for %d rows, %d bytes in all: %v", got, count, n.sent, err)
	}
}

// Covers D43.
func TestSlowPushIsSentOnce(t *testing.T) {
	for _, rate := range []int{1000, 10_000} {
		onDeepLine(t, rate, func(t *testing.T, n *deepLine, l *link) { n.pushRows(t, l, 50) })
	}
}

// Covers D43.
func TestPushesGrowAndTheSpeedIsForgotten(t *testing.T) {
	onDeepLine(t, 10<<20, func(t *testing.T, n *deepLine, l *link) {
		if n.pushRows(t, l, 50); n.requests > 5 {
			t.Errorf("%d pushes on a fast line", n.requests)
		}
		time.Sleep(time.Hour)
		n.mu.Lock()
		n.rate = 10_000
		n.mu.Unlock()
		n.pushRows(t, l, 50)
	})
}

// Covers D43.
func TestSlowFileIsSentOnce(t *testing.T) {
	for _, rate := range []int{1000, 10_000, 10 << 20} {
		onDeepLine(t, rate, func(t *testing.T, n *deepLine, l *link) {
			const size = 1_700_000
			attach(t, l.d, bytes.Repeat([]byte{'x'}, size))
			if err := l.blobs(t.Context(), true); err != nil || n.sent < size || n.sent > size*1.01 {
				t.Errorf("%d bytes were sent: %v", n.sent, err)
			}
		})
	}
}
