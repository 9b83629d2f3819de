package server

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
)

// Servers get ports below 32768, where Linux by default begins those that it gives out itself.
// One of those could go to a client's connection before the server binds it, or during a restart.
// They also stay below 20000, where the ports begin that other packages' tests keep across a restart.
const firstPort, ports = 10000, 20000 - 10000

var (
	// Ports are taken in turn, so that none is chosen twice before its server binds it. The
	// random beginning keeps benchmarks that run at the same time apart.
	portOffset = rand.Uint32N(ports)
	portsTried atomic.Uint32
)

// freePort returns a port of loopback that nothing listens on.
func freePort() (port string, err error) {
	const tries = 100
	for range tries {
		port = strconv.Itoa(int(firstPort + (portOffset+portsTried.Add(1))%ports))
		var l net.Listener
		l, err = net.Listen("tcp", "127.0.0.1:"+port)
		if err == nil {
			return port, l.Close()
		}
	}
	return "", fmt.Errorf("no free port in %d tries: %w", tries, err)
}
