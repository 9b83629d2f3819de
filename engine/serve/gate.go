package serve

import (
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
)

// Gate decides how many connections a client address may have. Its methods are
// called on the loops and must not block.
type Gate interface {
	// Acquire counts a connection of addr and tells whether it may be served.
	Acquire(addr netip.Addr) bool
	// Release ends what Acquire allowed.
	Release(addr netip.Addr)
	// Client returns whom a connection is counted for: peer itself, which is
	// invalid on a Unix socket, or whom a trusted proxy at peer names. forwarded are the X-Forwarded-For values of
	// the request at hand, nil when there is none yet; ok is false when that
	// cannot be told without one.
	Client(peer netip.Addr, forwarded [][]byte) (addr netip.Addr, ok bool)
}

// overCapWait is how long a connection that the Gate refuses has to send its
// request head.
const overCapWait = time.Second

func (w *Worker) gateReason() string {
	const tooMany = "too many connections from this address"
	if w.cfg.GateLimit == "" {
		return tooMany
	}
	return tooMany + ": " + w.cfg.GateLimit
}

// admit counts a new connection. One from a trusted proxy is counted with its
// first request. So is one over the cap, because the refusal depends on the
// request.
func (c *Conn) admit() {
	g := c.w.cfg.Gate
	peer := c.tr.RemoteAddr().Addr()
	if g == nil {
		return
	}
	addr, ok := g.Client(peer, nil)
	if !ok {
		return
	}
	if !g.Acquire(addr) {
		c.setDeadline(dueClose, overCapWait)
		return
	}
	c.count(addr)
}

// refuseSilent refuses a connection over the cap that sent no request in time.
func (c *Conn) refuseSilent() {
	c.w.stats.PerAddress++
	c.refuse(429, c.w.gateReason())
}

// recount counts the connection for the client that the request names, where a
// trusted proxy forwards it. It returns false when that client has too many.
func (c *Conn) recount(h *http1.Head) bool {
	g := c.w.cfg.Gate
	if g == nil {
		return true
	}
	peer := c.tr.RemoteAddr().Addr()
	forwarded := h.Values("X-Forwarded-For")
	if forwarded == nil {
		forwarded = [][]byte{}
	}
	addr, ok := g.Client(peer, forwarded)
	if !ok || addr == c.countedAs() {
		return true
	}
	if !g.Acquire(addr) {
		c.w.stats.PerAddress++
		return false
	}
	c.countNobody()
	c.count(addr)
	return true
}

// count makes addr, already acquired, the one that the connection is counted
// for. Mostly that is the peer, whose address the transport has.
func (c *Conn) count(addr netip.Addr) {
	switch {
	case !addr.IsValid():
	case addr == c.tr.RemoteAddr().Addr():
		c.client = peerItself
	default:
		c.client = new(addr)
	}
}

// peerItself stands for the transport's address in Conn.client.
var peerItself = new(netip.Addr)

// countNobody releases whom the connection is counted for.
func (c *Conn) countNobody() {
	if addr := c.countedAs(); addr.IsValid() {
		c.w.cfg.Gate.Release(addr)
	}
	c.client = nil
}

// countedAs returns whom the Gate has counted, the zero value for nobody.
func (c *Conn) countedAs() netip.Addr {
	if c.client == nil {
		return netip.Addr{}
	}
	return c.clientAddr()
}

// ClientAddr returns the address of the client: that of the connection, or the
// one that a trusted proxy names.
func (x *Exchange) ClientAddr() netip.Addr { return x.conn.clientAddr() }

// ClientAddr is Exchange.ClientAddr for a peer.
func (p *Peer) ClientAddr() netip.Addr { return p.c.clientAddr() }

func (c *Conn) clientAddr() netip.Addr {
	if c.client != nil && c.client != peerItself {
		return *c.client
	}
	return c.tr.RemoteAddr().Addr()
}
