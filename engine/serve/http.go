package serve

import (
	"github.com/sluice-relay/sluice/codec/http1"
)

// feedHTTP processes input as requests. Input that comes while an answer is
// unfinished is held, so that answers leave in request order (R49).
func (c *Conn) feedHTTP(p []byte) {
	if c.busy || c.blocked() || c.held != nil {
		c.hold(p)
		return
	}
	c.busy = true
	rest := c.parse(p)
	c.busy = false
	switch {
	case c.phase == phaseHTTP && len(rest) > 0:
		c.hold(rest)
	case c.phase == phaseHTTP:
		c.watchInput()
	case len(rest) > 0:
		c.OnData(rest) // bytes that followed an upgrade request
	}
}

// blocked reports whether the next request has to wait.
func (c *Conn) blocked() bool {
	if c.x != nil {
		return c.x.ended || (c.x.parked != nil && c.x.parked.ended) // the body is complete but not yet answered
	}
	return c.out.UnsentBytes() > maxUnsentAnswer
}

// parse feeds the parser until the input is used up or has to wait, and returns
// the rest.
func (c *Conn) parse(p []byte) (rest []byte) {
	defer c.flushCoalesced()
	for c.phase == phaseHTTP && !c.blocked() {
		if c.parser == nil {
			if len(p) == 0 {
				return nil
			}
			c.parser = c.w.parsers.get()
		}
		n, step, data, err := c.parser.Feed(c.w.heads, p)
		p = p[n:]
		if err != nil {
			c.refuseError(err)
			return nil
		}
		switch step {
		case http1.NeedMore:
			return nil
		case http1.GotHead:
			c.begin(c.parser.Head())
		case http1.GotBody:
			c.x.windowBytes += int64(len(data))
			c.x.data(data)
		case http1.GotEnd:
			c.dropParser()
			c.clearDeadline(dueBody)
			if c.x != nil {
				c.x.end()
			}
			if len(p) > 0 && c.phase == phaseHTTP {
				c.coalesce()
			}
		}
	}
	return p
}

// dropParser returns the parser to the pool, discarding its state.
func (c *Conn) dropParser() {
	if c.parser != nil {
		c.w.parsers.put(c.parser)
		c.parser = nil
	}
}

// inHead reports whether a head was begun and is not complete.
func (c *Conn) inHead() bool { return c.parser != nil && c.parser.InHead() }

// inBody reports whether some of a body is still to come.
func (c *Conn) inBody() bool { return c.parser != nil && c.parser.InBody() }

// watchInput sets the deadlines that fit what the parser waits for.
func (c *Conn) watchInput() {
	switch {
	case c.inHead():
		c.clearDeadline(dueIdle)
		if c.due[dueHead] == 0 { // counted from the first octet, not per read
			c.setDeadline(dueHead, HeadTimeout)
		}
	case c.x == nil && c.due[dueIdle] == 0:
		c.clearDeadline(dueHead)
		c.setDeadline(dueIdle, c.w.cfg.IdleTimeout)
	}
}

// begin starts an exchange for a request whose head is complete, and hands it to the
// handler.
//
// The connection itself may have to refuse the request later, for example because its
// body is too slow. Such a refusal must have the format of the API that the path
// belongs to, or a web page or an exporter could not read it. So that format is looked
// up here, before any handler runs.
func (c *Conn) begin(h *http1.Head) {
	c.w.stats.Requests++
	c.clearDeadline(dueIdle)
	c.clearDeadline(dueHead)
	// A connection that was accepted over its address's cap has a short time to send a head
	// (see admit). It has done so, and recount now decides.
	c.clearDeadline(dueClose)
	c.mark(&c.requested)
	x := c.w.exchanges.get()
	x.conn, x.Head = c, h
	x.http10 = h.Minor == 0
	x.isHead = string(h.Method) == "HEAD"
	x.noStore = c.w.cfg.forbidsStoring(h)
	x.proxied = h.Proxied()
	// In a shutdown the response tells the client not to use this connection again.
	x.keepAlive = h.KeepAlive && !c.w.stopping
	x.expects = h.ExpectContinue
	x.length = h.ContentLength
	x.window, x.minBytes = BodyWindow, BodyWindowBytes
	x.refusal, x.route = c.w.cfg.refusalOf(h.Path), c.w.cfg.routeOf(h.Path)
	c.x = x
	if h.ContentLength != 0 {
		c.setDeadline(dueBody, BodyWindow)
	}
	defer c.contain()
	// Behind a proxy, only the request names the client, and one connection can carry the
	// requests of many. So the cap for each address is checked for every request.
	if !c.recount(h) {
		x.refuseBusy(429, c.w.addressLimitReason())
		return
	}
	x.recordAccess(h)
	c.serve(c.w.cfg.Handler, x)
}

func (c *Conn) serve(h Handler, x *Exchange) {
	c.w.serving = true
	defer c.served()
	h.Serve(x)
	if c.x == x {
		x.Head = nil
	}
}

func (c *Conn) served() { c.w.serving = false }

// contain turns a panic in a handler into the end of its connection.
func (c *Conn) contain() {
	if r := recover(); r != nil {
		c.w.loop.CountPanic(r)
		c.abort()
	}
}
