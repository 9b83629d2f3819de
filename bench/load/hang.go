//go:build linux

package load

import (
	"crypto/tls"
	"fmt"
	"net"
	"syscall"
)

// hangSources is how many loopback addresses hanging connections come from,
// beginning with 127.0.1.1.
const hangSources = 250

// Hanging is a set of connections that never finish their TLS handshakes. It
// belongs to one goroutine at a time.
type Hanging struct{ conns []*net.TCPConn }

// Hang opens count connections to a server on loopback, from addresses that
// nothing else in this package uses. A third send nothing, a third half a
// ClientHello, and a third a whole one.
func Hang(addr string, config *tls.Config, count int) (*Hanging, error) {
	raiseDescriptors()
	if err := checkDescriptors(count); err != nil {
		return nil, err
	}
	s := newLink(-1, config).tls
	if err := s.conn.Handshake(); len(s.out) == 0 { // it fails at its first read
		return nil, fmt.Errorf("load: no ClientHello: %w", err)
	}
	h := new(Hanging)
	for i := range count {
		from := &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+i%hangSources))}
		nc, err := (&net.Dialer{LocalAddr: from, Timeout: defaultTimeout}).Dial("tcp4", addr)
		if err == nil {
			h.conns = append(h.conns, nc.(*net.TCPConn))
			_, err = nc.Write(s.out[:len(s.out)*(i%3)/2])
		}
		if err != nil {
			h.Close()
			return nil, fmt.Errorf("load: hanging connection %d: %w", i, err)
		}
	}
	return h, nil
}

// Open returns how many of the connections the server has not closed.
func (h *Hanging) Open() (open int) {
	buf := make([]byte, recordBytes)
	for _, nc := range h.conns {
		raw, err := nc.SyscallConn()
		if err != nil {
			continue
		}
		_ = raw.Control(func(fd uintptr) {
			n, e := rawRead(int(fd), buf)
			for e == 0 && n > 0 {
				n, e = rawRead(int(fd), buf)
			}
			if e == syscall.EAGAIN {
				open++
			}
		})
	}
	return open
}

// Close resets the connections.
func (h *Hanging) Close() {
	for _, nc := range h.conns {
		_ = nc.SetLinger(0)
		_ = nc.Close()
	}
}
