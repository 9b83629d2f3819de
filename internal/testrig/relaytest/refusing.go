package relaytest

import (
	"net"
	"testing"
)

// RefusingAddr returns a loopback address that refuses connections. The test
// holds the port until it ends, so that it is not given to another listener: it
// is the client end of an open connection.
func RefusingAddr(tb testing.TB) string {
	tb.Helper()
	loopback := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	ln, err := net.ListenTCP("tcp", loopback)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = ln.Close() })
	conn, err := (&net.Dialer{LocalAddr: loopback, Timeout: DialTimeout}).Dial("tcp", ln.Addr().String())
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() })
	return conn.LocalAddr().String()
}
