//go:build linux && !portable

package netloop

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/panjf2000/gnet/v2"
	"golang.org/x/sys/unix"
)

// events receives the reactor's callbacks.
type events struct {
	gnet.BuiltinEventEngine
	srv *Server
}

// OnOpen implements gnet.EventHandler.
func (e *events) OnOpen(g gnet.Conn) ([]byte, gnet.Action) {
	switch c := g.Context().(type) {
	case *conn:
		return nil, c.open(g)
	case *wakeSocket:
		c.opened, c.fd = true, g.Fd()
	case *alarm:
		c.fd = g.Fd()
	}
	return nil, gnet.None
}

// OnTraffic implements gnet.EventHandler.
func (e *events) OnTraffic(g gnet.Conn) gnet.Action {
	switch c := g.Context().(type) {
	case *conn:
		action := c.traffic(g)
		c.r.alarm.wakeIfLate(c.r.meter.mark)
		if c.r.turnIsOverdue() {
			c.r.runBetweenReads()
		}
		return action
	case *wakeSocket:
		_, _ = g.Discard(-1)
		c.reactor.handleWake()
	case *alarm:
		_, _ = g.Discard(-1)
		c.answer()
	}
	return gnet.None
}

// OnClose implements gnet.EventHandler. A wake-up socket is closed only when its event
// loop ends.
func (e *events) OnClose(g gnet.Conn, err error) gnet.Action {
	switch c := g.Context().(type) {
	case *conn:
		if !errors.Is(err, io.EOF) || !c.detach() {
			c.end(err)
		}
	case *alarm:
		c.reactor.loop.BindAlarm(nil) // the number may be reused (NETLOOP-2)
	case *wakeSocket:
		for d := range c.reactor.detached {
			d.closeDetached()
		}
		if !e.srv.stopping.Load() {
			e.srv.fail(fmt.Errorf("%w: loop %d ended", ErrLoopDied, c.reactor.loop.ID))
		}
	}
	return gnet.None
}

// wakeSocket is the wake-up socket: one end of a socket pair, which an event loop holds
// for its lifetime. A write to the other end wakes the loop. Registering the socket
// also tells us which of gnet's event loops we got, and its OnClose signals that the
// loop has ended.
//
// gnet's EventLoop.Execute could wake the loop too, but it allocates twice per call,
// and a task that calls it again runs before any socket is polled. A readable socket
// waits its turn among the others.
type wakeSocket struct {
	reactor *reactor
	peer    int  // descriptor of the other end
	opened  bool // written by the loop, read once registered
	fd      int  // gnet's descriptor; set with opened
}

// registerWakeSockets pairs each reactor with one of gnet's event loops. gnet assigns a
// new socket to the loop with the fewest, so registering one wake-up socket for each
// reactor puts one in each loop.
func (s *Server) registerWakeSockets() error {
	seen := map[gnet.EventLoop]bool{}
	for _, r := range s.reactors {
		k := &wakeSocket{reactor: r}
		nc, peer, err := socketPair()
		if err != nil {
			return fmt.Errorf("netloop: keeper socket: %w", err)
		}
		k.peer = peer
		s.wakeSockets = append(s.wakeSockets, k)
		g, err := s.client.EnrollContext(nc, k)
		if err != nil {
			return fmt.Errorf("netloop: keeper socket: %w", err)
		}
		el := g.EventLoop()
		if !k.opened || seen[el] {
			return errors.New("netloop: the reactor did not give each loop one keeper socket")
		}
		seen[el] = true
		s.wakeMu.Lock()
		r.el, r.wakeFD = el, peer
		s.wakeMu.Unlock()
	}
	s.enablePausing()
	for _, r := range s.reactors {
		if err := r.bindAlarm(); err != nil {
			s.log.Debug("a loop uses the runtime's timers, which cost more", "loop", r.loop.ID, "error", err)
		}
	}
	return nil
}

// socketPair returns two ends of a Unix socket, one as a net.Conn. Neither
// blocks.
func socketPair() (nc net.Conn, peer int, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, 0, os.NewSyscallError("socketpair", err)
	}
	f := os.NewFile(uintptr(fds[0]), "keeper")
	defer f.Close() //nolint:errcheck // FileConn has its own descriptor
	if nc, err = net.FileConn(f); err != nil {
		closeDescriptor(fds[1])
		return nil, 0, err
	}
	return nc, fds[1], nil
}
