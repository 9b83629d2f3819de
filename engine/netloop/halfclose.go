package netloop

import "github.com/sluice-relay/sluice/engine/loop"

// detach keeps c open after the peer's FIN if its handler has more to send, and
// reports whether it did. gnet closes its descriptor in any case, so c continues
// on a duplicate that only the watcher knows.
func (c *conn) detach() bool {
	if c.doomed || c.input == inputBroken || !c.callInputEnd() || c.doomed {
		return false
	}
	fd, err := duplicate(c.fd)
	if err != nil {
		return false
	}
	c.r.srv.watch.remove(c)
	c.fd, c.g, c.input = fd, nil, inputEnded
	if c.r.detached == nil {
		c.r.detached = map[*conn]struct{}{}
	}
	c.r.detached[c] = struct{}{}
	c.arm()
	return true
}

func (c *conn) callInputEnd() (keepOpen bool) {
	defer c.r.loop.Recover()
	h, ok := c.h.(loop.HalfCloseHandler)
	return ok && h.OnInputEnd()
}

func (c *conn) closeDetached() {
	delete(c.r.detached, c)
	c.end(nil)
	closeDescriptor(c.fd)
}
