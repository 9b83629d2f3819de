package roundrobin

import (
	"io"
	"net"
	"time"
)

const dialTimeout = 2 * time.Second

// Serve passes each connection to the next backend that accepts it, and closes
// it if none does. It returns the error of Accept.
func Serve(ln net.Listener, backends []string) error {
	for turn := 0; ; turn++ {
		conn, err := ln.Accept()
		if err != nil {
			return err
		}
		go forward(conn, backends, turn)
	}
}

func forward(conn net.Conn, backends []string, turn int) {
	for i := range backends {
		backend, err := net.DialTimeout("tcp", backends[(turn+i)%len(backends)], dialTimeout)
		if err == nil {
			go pipe(backend, conn)
			pipe(conn, backend)
			return
		}
	}
	_ = conn.Close()
}

func pipe(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
}
