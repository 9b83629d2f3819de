package relaytest

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

// noticeLag is how long the proxy takes to notice a closed connection. With none, a client that
// closes one and opens the next at once would be refused only by chance.
const noticeLag = 20 * time.Millisecond

// StartOneConnection starts a proxy that refuses all connections but one, as SLUICE_MAX_CONNS_PER_IP
// does, and returns its URL. That setting would also count the test's agents and earlier commands.
func StartOneConnection(t testing.TB, addr string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	var taken atomic.Bool
	free := func() { taken.Store(false) }
	serve := func(conn net.Conn, admitted bool) {
		defer func() { _ = conn.Close() }()
		if !admitted {
			_, _ = http.ReadRequest(bufio.NewReader(conn))
			_, _ = io.WriteString(conn, "HTTP/1.1 429 Too Many Requests\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
			return
		}
		defer time.AfterFunc(noticeLag, free)
		if relay, err := net.Dial("tcp", addr); err == nil {
			defer func() { _ = relay.Close() }()
			go func() { _, _ = io.Copy(conn, relay) }()
			_, _ = io.Copy(relay, conn)
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serve(conn, !taken.Swap(true))
		}
	}()
	return "http://" + listener.Addr().String()
}
