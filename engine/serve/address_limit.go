package serve

import (
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
)

// AddressLimiter decides how many connections a client address may have. Its methods
// are called on the loops and must not block.
type AddressLimiter interface {
	// Acquire counts a connection of addr and reports whether it may be served.
	Acquire(addr netip.Addr) bool
	// Release undoes a successful Acquire.
	Release(addr netip.Addr)
	// Client returns the address to count a connection against: peer (invalid on a
	// Unix socket), or the forwarded address if peer is a trusted proxy. forwarded
	// holds the request's X-Forwarded-For values and is nil before the first
	// request. ok is false if a request is needed to decide.
	Client(peer netip.Addr, forwarded [][]byte) (addr netip.Addr, ok bool)
}

// overCapWait is how long a connection over its address's limit has to send its request
// head. It is short, because the connection occupies a descriptor meanwhile.
const overCapWait = time.Second

func (w *Worker) addressLimitReason() string {
	const tooMany = "too many connections from this address"
	if w.cfg.GateLimit == "" {
		return tooMany
	}
	return tooMany + ": " + w.cfg.GateLimit
}

// admit counts a new connection against its address's limit. Two cases wait for the
// first request: a connection from a trusted proxy, whose client only the request
// names, and a connection over the limit, because the form of the refusal depends on
// the request.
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
	c.refuse(429, c.w.addressLimitReason())
}

// recount counts the connection against the client that a trusted proxy names
// in the request. It returns false if that client has too many connections.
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
	c.releaseClient()
	c.count(addr)
	return true
}

// count records addr, already acquired, as the connection's client. Usually it
// is the transport's address and needs no copy.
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

// releaseClient releases the connection's place in its address's limit.
func (c *Conn) releaseClient() {
	if addr := c.countedAs(); addr.IsValid() {
		c.w.cfg.Gate.Release(addr)
	}
	c.client = nil
}

// countedAs returns the address that the AddressLimiter counted, or the zero value.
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
