package relaytest

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"time"
)

// packetBytes is how much a slow link carries at once.
const packetBytes = 1000

// ServeSlowly connects a transport to a handler through pipes that each carry so many bytes
// a second each way, and buffer nothing. It suits a bubble of testing/synctest, where hours pass at once.
func ServeSlowly(transport http.RoundTripper, bytesPerSecond int, handler http.HandlerFunc) (stop func()) {
	l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(l) }()
	t := transport.(*http.Transport)
	t.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
	t.DialContext = func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		select {
		case l.conns <- slowConn{there, time.Second / time.Duration(bytesPerSecond)}:
			return here, nil
		case <-l.closed:
			return nil, net.ErrClosed
		}
	}
	return func() {
		_ = server.Close()
		t.CloseIdleConnections()
		time.Sleep(time.Minute) // for the last packets: a bubble's clock stops when its test ends
	}
}

type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

// Accept implements net.Listener.
func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The server calls it once.
func (l *pipeListener) Close() error {
	close(l.closed)
	return nil
}

// Addr implements net.Listener.
func (*pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "unix"} }

type slowConn struct {
	net.Conn
	byteTime time.Duration
}

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), packetBytes)])
	time.Sleep(time.Duration(n) * c.byteTime)
	return n, err
}

func (c slowConn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		n := min(len(p)-written, packetBytes)
		time.Sleep(time.Duration(n) * c.byteTime)
		n, err = c.Conn.Write(p[written : written+n])
		written += n
	}
	return written, err
}
