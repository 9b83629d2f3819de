package relaytest

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
)

// secured maps the addresses that speak TLS to their *tls.Config.
var secured sync.Map

// UseTLS makes all clients of this package speak TLS to addr, until forget is
// called. Any goroutine.
func UseTLS(addr string, config *tls.Config) (forget func()) {
	config = config.Clone() // its identity tells this use from a later one of the port
	secured.Store(addr, config)
	return func() { secured.CompareAndDelete(addr, config) }
}

// DialContext is that of a net.Dialer, followed by a handshake if UseTLS says so.
func DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	return dialWith(ctx, &net.Dialer{Timeout: DialTimeout}, network, addr)
}

func dialWith(ctx context.Context, d *net.Dialer, network, addr string) (net.Conn, error) {
	if config, ok := secured.Load(addr); ok {
		return (&tls.Dialer{NetDialer: d, Config: config.(*tls.Config)}).DialContext(ctx, network, addr)
	}
	return d.DialContext(ctx, network, addr)
}

// CloseWrite sends FIN on a connection from DialContext, after close_notify if it
// has TLS. Reading stays possible.
func CloseWrite(nc net.Conn) error {
	if secure, ok := nc.(*tls.Conn); ok {
		if err := secure.CloseWrite(); err != nil {
			return err
		}
	}
	return socketOf(nc).CloseWrite()
}

// Reset closes a connection from DialContext with RST.
func Reset(nc net.Conn) error {
	if err := socketOf(nc).SetLinger(0); err != nil {
		return err
	}
	return socketOf(nc).Close()
}

func socketOf(nc net.Conn) *net.TCPConn {
	if secure, ok := nc.(*tls.Conn); ok {
		nc = secure.NetConn()
	}
	return nc.(*net.TCPConn)
}
