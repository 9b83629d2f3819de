package transport

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// slowConn writes 4 kB in a second.
type slowConn struct{ net.Conn }

func (c slowConn) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var wrote int
		wrote, err = c.Conn.Write(p[n:min(n+4000, len(p))])
		n += wrote
		time.Sleep(time.Duration(wrote) * time.Second / 4000)
	}
	return n, err
}

type oneListener struct {
	net.Listener
	conn net.Conn
}

func (l *oneListener) Accept() (conn net.Conn, err error) {
	conn, l.conn = l.conn, nil
	if conn == nil {
		return nil, io.EOF
	}
	return conn, nil
}

func (*oneListener) Close() error { return nil }

// connect returns the relay's end of a WebSocket in memory. The client's end is being read.
func connect(t *testing.T, wire *Wire, uplink func(net.Conn) net.Conn) (relay *websocket.Conn) {
	near, far := net.Pipe()
	accepted := make(chan *websocket.Conn, 1)
	go http.Serve(&oneListener{conn: far}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, _ := websocket.Accept(w, r, nil)
		accepted <- conn
	}))
	dial := func(context.Context, string, string) (net.Conn, error) { return uplink(near), nil }
	options := &websocket.DialOptions{HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dial}}}
	client, _, err := websocket.Dial(t.Context(), "http://localhost", wire.Options(options))
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for err := error(nil); err == nil; {
			_, _, err = client.Read(t.Context())
		}
	}()
	relay = <-accepted
	relay.SetReadLimit(-1)
	t.Cleanup(func() { _ = relay.CloseNow() })
	return relay
}

// Covers R4051.
func TestALongMessageOutlastsTheWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var advances atomic.Int64
		wire := NewWire(func() { advances.Add(1) })
		relay := connect(t, wire, func(c net.Conn) net.Conn { return slowConn{c} })
		wire.Watchdog.SetLimit(10 * time.Second)
		text := bytes.Repeat([]byte("0123456789"), 100_000)
		go func() { _ = wire.Send(t.Context(), text) }()
		if _, got, err := relay.Read(t.Context()); err != nil || !bytes.Equal(got, text) {
			t.Fatalf("%d bytes, %v", len(got), err)
		}
		if want := len(text) / shortestFragment; advances.Load() != int64(want) {
			t.Errorf("%d advances, want %d", advances.Load(), want)
		}
		if _, _, err := relay.Read(t.Context()); err == nil || !wire.Watchdog.Fired() {
			t.Errorf("silence does not end the connection: %v", err)
		}
	})
}

// Covers R4051.
func TestAPingWaitsForABlockedWriteAndIsNoProgress(t *testing.T) {
	wire := NewWire(func() { t.Error("a heartbeat counts as progress") })
	relay := connect(t, wire, func(c net.Conn) net.Conn { return c })
	wire.writing.Lock()
	answered := make(chan error)
	go func() { answered <- relay.Ping(t.Context()) }()
	go func() { _, _, _ = relay.Read(t.Context()) }()
	poll.Until(t, "the ping has come", func() bool { return wire.pong.Load() != nil })
	// On a pipe, these bytes pass only while the client goes on reading.
	err := relay.Write(t.Context(), websocket.MessageText, make([]byte, 16<<10))
	wire.writing.Unlock()
	if pingErr := <-answered; err != nil || pingErr != nil {
		t.Error(err, pingErr)
	}
}

func TestMessagesOfEveryLengthArriveWhole(t *testing.T) {
	wire := NewWire(func() {})
	relay := connect(t, wire, func(c net.Conn) net.Conn { return c })
	for _, window := range []int{0, 1 << 20} {
		wire.SetWindow(window)
		for _, length := range []int{0, 1, 7, 8, 9, 125, 126, shortestFragment, shortestFragment + 1, 1<<16 - 1, 1 << 16, 300_000} {
			text := bytes.Repeat([]byte("abc"), length)[:length]
			go func() { _ = wire.Send(t.Context(), text) }()
			if _, got, err := relay.Read(t.Context()); err != nil || !bytes.Equal(got, text) {
				t.Fatalf("%d of %d bytes, %v", len(got), length, err)
			}
		}
	}
}
