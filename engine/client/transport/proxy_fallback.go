package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync/atomic"
	"time"
)

// headStart is how long a direct connection has before the proxy is tried too. It
// allows for one lost packet.
const headStart = 2 * time.Second

// fallback opens TLS connections directly, or else through the proxy of a value
// that Go ignores (R4431). Plain HTTP never gets here.
type fallback struct {
	base    *http.Transport
	proxies proxies
}

// dialed is the outcome of one way to connect.
type dialed struct {
	conn net.Conn
	err  error
}

// dial implements http.Transport.DialTLSContext. The direct attempt goes on while the proxy
// is tried, and the proxy wins only with a whole handshake. So a proxy that does not lead to
// the server never takes the place of a slow link that does.
func (f fallback) dial(ctx context.Context, network, address string) (net.Conn, error) {
	proxy := f.proxies.variableFor(&url.URL{Scheme: "https", Host: address}).url
	if proxy == nil {
		return f.dialTLS(ctx, network, address)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	direct := startDial(ctx, func() (net.Conn, error) { return f.base.DialContext(ctx, network, address) })
	var proxied <-chan dialed
	var directErr, proxyErr error
	late := time.After(headStart)
	for directErr == nil || proxyErr == nil {
		select {
		case d := <-direct:
			if d.err == nil {
				return f.handshake(ctx, d.conn, address)
			}
			directErr = d.err
		case d := <-proxied:
			if d.err == nil {
				return d.conn, nil
			}
			proxyErr = d.err
		case <-late:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if proxied == nil {
			proxied = startDial(ctx, func() (net.Conn, error) { return f.dialThrough(ctx, proxy, address) })
		}
	}
	// Only the direct error is wrapped, so that a caller retries as it would without a proxy.
	return nil, fmt.Errorf("%w; through the proxy at %s: %v", directErr, proxy.Host, proxyErr)
}

// startDial calls dial on a goroutine, and closes a connection that nobody takes before ctx ends.
func startDial(ctx context.Context, dial func() (net.Conn, error)) <-chan dialed {
	outcome := make(chan dialed)
	go func() {
		conn, err := dial()
		select {
		case outcome <- dialed{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}()
	return outcome
}

func (f fallback) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := f.base.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return f.handshake(ctx, conn, address)
}

// handshake starts TLS as the base transport would. It closes conn if that fails.
func (f fallback) handshake(ctx context.Context, conn net.Conn, address string) (net.Conn, error) {
	if limit := f.base.TLSHandshakeTimeout; limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	host, _, _ := net.SplitHostPort(address) // package http has joined them
	config := cmp.Or(f.base.TLSClientConfig.Clone(), &tls.Config{})
	config.ServerName = cmp.Or(config.ServerName, host)
	config.NextProtos = nil // HTTP/1.1 suits every request, a proxy's CONNECT too
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return secured, nil
}

// dialThrough returns a TLS connection through a proxy. Package http speaks CONNECT and SOCKS,
// but hands out no tunnel. So it opens one on a borrowed connection, which it loses as it
// starts TLS with the server.
func (f fallback) dialThrough(ctx context.Context, proxy *url.URL, address string) (net.Conn, error) {
	dial := f.base.DialContext
	if proxy.Scheme == "https" { // the borrower must see only the server's handshake
		dial = f.dialTLS
		proxy = &url.URL{Scheme: "http", User: proxy.User, Host: net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), "443"))}
	}
	var tunnel borrowedConn
	borrower := &http.Transport{
		Proxy: http.ProxyURL(proxy), OnProxyConnectResponse: checkTunnel,
		DialContext: func(ctx context.Context, network, address string) (_ net.Conn, err error) {
			tunnel.Conn, err = dial(ctx, network, address)
			return &tunnel, err
		},
	}
	trace := &httptrace.ClientTrace{TLSHandshakeStart: func() { tunnel.isReturned.Store(true) }}
	_, err := borrower.NewClientConn(httptrace.WithClientTrace(ctx, trace), "https", address)
	if !tunnel.isReturned.Load() {
		return nil, err
	}
	return f.handshake(ctx, tunnel.Conn, address)
}

// borrowedConn is a connection that its borrower can neither write nor close once it is returned.
type borrowedConn struct {
	net.Conn
	isReturned atomic.Bool
}

func (c *borrowedConn) Write(p []byte) (int, error) {
	if c.isReturned.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c *borrowedConn) Close() error {
	if c.isReturned.Load() {
		return nil
	}
	return c.Conn.Close()
}
