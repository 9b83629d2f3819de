package serve

import "time"

// CloseAndListen is CloseSocket, except that the handler goes on receiving what the peer
// sent before it saw the Close frame. After OnClose, it gets text messages and the calls of
// an AckHandler and a HoldHandler, until the peer's Close arrives or timeout has passed. It
// can hold and release its input as before, but nothing that it sends goes out. WebSocket
// only.
func (p *Peer) CloseAndListen(code int, reason string, timeout time.Duration) {
	if p.gone {
		return
	}
	w := p.c.w
	if w.listening == nil {
		w.listening = map[*Conn]*Peer{}
	}
	w.listening[p.c] = p
	p.beginClose(code, reason, timeout)
}

// Receives reports whether the handler may get more messages. It is the opposite of Gone,
// except after CloseAndListen.
func (p *Peer) Receives() bool { return p.c.receiver() == p }

// receiver returns the peer whose handler gets the connection's messages, or nil.
func (c *Conn) receiver() *Peer {
	if c.peer != nil {
		return c.peer
	}
	return c.w.listening[c]
}
