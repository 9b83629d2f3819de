//go:build unix && (!linux || portable)

package netloop

import (
	"fmt"
	"net"
	"sync"
	"syscall"
)

// serverDriver is the net driver's part of a Server.
type serverDriver struct {
	// Immutable after construction.
	halt    chan struct{} // closed to end the loops
	running sync.WaitGroup
}

func (s *Server) initDriver() {
	s.halt = make(chan struct{})
	for _, r := range s.reactors {
		r.work = make(chan struct{}, 1)
		r.arrivals = make(chan *conn, s.limits.slots)
		r.open = map[*conn]struct{}{}
	}
}

func (s *Server) startLoops() error {
	for _, r := range s.reactors {
		r.buf = make([]byte, readBytes)
		r.out.call = r.out.write
		s.running.Go(r.serve)
	}
	return nil
}

// register hands nc to c's loop, which owns it unless there is an error. It waits
// while many connections wait for that loop.
func (s *Server) register(c *conn, nc net.Conn) error {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return fmt.Errorf("netloop: a %T has no descriptor", nc)
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return err
	}
	c.nc, c.raw = nc, raw
	if err := raw.Control(func(fd uintptr) { c.fd = int(fd) }); err != nil {
		return err
	}
	select {
	case c.r.arrivals <- c:
		c.r.signal()
		return nil
	case <-s.quit:
		return ErrStopped
	}
}

// endRegistrations has nothing to wait for: stopLoops closes what no loop took.
func (s *Server) endRegistrations() {}

// stopLoops ends the loops, which closes their connections.
func (s *Server) stopLoops() {
	close(s.halt)
	s.running.Wait()
	for _, r := range s.reactors {
		for range len(r.arrivals) {
			_ = (<-r.arrivals).nc.Close()
			s.unplace(r)
		}
	}
}
