package testrelay

import (
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
)

// FixedPort's range lies below the ephemeral ports (ip_local_port_range starts
// at 32,768) and above those of most servers.
const (
	firstPort = 20_000
	portCount = 12_000
)

// A test that has a port holds the UDP port this far below it. The same number
// would not do, because a proxy may need it for HTTP/3.
const claimOffset = portCount

// given holds the ports that FixedPort has returned.
var given sync.Map

// FixedPort returns an unused port on 127.0.0.1 that the kernel never assigns
// automatically. Use it to restart a relay on the same port, to configure
// another program, or as an address without a listener. It never returns a port
// twice, and no other test binary gets the port before the test ends.
func FixedPort(tb testing.TB) string {
	tb.Helper()
	for range 1000 {
		port := firstPort + rand.IntN(portCount)
		if _, had := given.LoadOrStore(port, true); had {
			continue
		}
		if claimPort(tb, port) {
			return strconv.Itoa(port)
		}
	}
	tb.Fatal("no port is free")
	return ""
}

// claimPort reports whether a port is free, and if so claims it until the test
// ends. That nobody listens is not enough: a test of another package may be
// about to start a relay there, or rely on the port staying closed.
func claimPort(tb testing.TB, port int) bool {
	tb.Helper()
	loopback := net.IPv4(127, 0, 0, 1)
	claim, err := net.ListenUDP("udp4", &net.UDPAddr{IP: loopback, Port: port - claimOffset})
	if err != nil {
		return false
	}
	tb.Cleanup(func() { _ = claim.Close() })
	ln, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: loopback, Port: port})
	if err != nil {
		return false
	}
	must(tb, ln.Close())
	return true
}
