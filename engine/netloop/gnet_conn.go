//go:build linux && !portable

package netloop

import (
	"net"

	"github.com/panjf2000/gnet/v2"
)

// connDriver is gnet's part of a conn. Owned by the loop.
type connDriver struct{ g gnet.Conn }

func (c *conn) send(p []byte) (int, error) { return writeSocket(c.fd, p) }

func (c *conn) arm() {
	if err := c.r.srv.watch.arm(c); err != nil {
		c.fail(err) // it would otherwise stall forever
	}
}

// open is the reactor's OnOpen.
func (c *conn) open(g gnet.Conn) gnet.Action {
	c.r.meter.enter()
	defer c.r.meter.leave()
	c.g = g
	c.fd = g.Fd()
	c.opened = true
	forgetAddrs(g)
	c.r.current = c
	if !c.callAccept() {
		c.Abort()
	}
	c.r.current = nil
	return c.action()
}

// traffic is the reactor's OnTraffic. Everything that was read is handed on, so
// that the reactor's inbound buffer stays empty and is never allocated.
func (c *conn) traffic(g gnet.Conn) gnet.Action {
	c.r.meter.enter()
	defer c.r.meter.leave()
	p, _ := g.Next(-1)
	if c.closePending {
		return gnet.Close
	}
	if len(p) == 0 {
		return gnet.None
	}
	c.r.current = c
	c.deliver(p)
	c.r.current = nil
	return c.action()
}

func (c *conn) action() gnet.Action {
	if c.closePending {
		return gnet.Close
	}
	return gnet.None
}

// forgetAddrs frees the 64 bytes of IP addresses that gnet keeps for g. They
// are needed only during registration.
func forgetAddrs(g gnet.Conn) {
	for _, a := range [...]net.Addr{g.RemoteAddr(), g.LocalAddr()} {
		if t, ok := a.(*net.TCPAddr); ok {
			t.IP = nil
		}
	}
}

// detach keeps c open after the peer's FIN if its handler has more to send, and reports
// whether it did. gnet always closes its descriptor at a FIN, so c continues on a
// duplicate of the descriptor, which gnet does not know. Only the watcher, our own epoll
// set for writability and hang-ups, polls it.
func (c *conn) detach() bool {
	if !c.outlivesInput() {
		return false
	}
	fd, err := duplicate(c.fd)
	if err != nil {
		return false
	}
	c.r.srv.watch.remove(c)
	c.fd = fd
	c.g = nil
	c.input = inputEnded
	if c.r.detached == nil {
		c.r.detached = map[*conn]struct{}{}
	}
	c.r.detached[c] = struct{}{}
	c.arm()
	return true
}

func (c *conn) closeDetached() {
	delete(c.r.detached, c)
	c.end(nil)
	closeDescriptor(c.fd)
}

// closeNow ends c and closes its descriptor.
func (c *conn) closeNow() {
	if c.input == inputEnded {
		c.closeDetached()
		return
	}
	_ = c.r.el.Close(c.g) // closes a paused socket too, but reports an error
}

// unwatch forgets gnet's and the watcher's view of c, whose end has begun.
func (c *conn) unwatch() {
	c.r.srv.watch.remove(c)
	c.g = nil
}
