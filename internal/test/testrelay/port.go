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

// given holds the ports that FixedPort has returned.
var given sync.Map

// FixedPort returns an unused port on 127.0.0.1 that the kernel never assigns
// automatically. Use it to restart a relay on the same port, to configure
// another program, or as an address without a listener. It never returns a port
// twice.
func FixedPort(tb testing.TB) string {
	tb.Helper()
	for range 1000 {
		port := strconv.Itoa(firstPort + rand.IntN(portCount))
		if _, had := given.LoadOrStore(port, true); had {
			continue
		}
		ln, err := net.Listen("tcp4", "127.0.0.1:"+port)
		if err != nil {
			continue
		}
		if err := ln.Close(); err != nil {
			tb.Fatal(err)
		}
		return port
	}
	tb.Fatal("no port is free")
	return ""
}
