package serve

import "github.com/sluice-relay/sluice/engine/loop"

// pauseBytes is how much input may wait before reading pauses (R730). Below it,
// a short wait costs no system calls.
const pauseBytes = 16 << 10

// pauser returns nil if the transport cannot pause.
func (c *Conn) pauser() loop.Pauser {
	t := c.tr
	if k, ok := t.(*coalescer); ok {
		t = k.Transport
	}
	p, _ := t.(loop.Pauser)
	return p
}

func (c *Conn) paused() bool {
	p := c.pauser()
	return p != nil && p.ReadsPaused()
}

// updateReadPause pauses or resumes reading. Call it whenever the result of backedUp
// may have changed.
func (c *Conn) updateReadPause() {
	p, pause := c.pauser(), c.backedUp()
	if p == nil || p.ReadsPaused() == pause {
		return
	}
	p.PauseReads(pause)
	switch { // a pause does not count against the peer (R731)
	case pause:
	case c.socket != nil:
		c.socket.heardAt, c.socket.wasPaused = c.w.instantAt(c.w.loop.Now()), true
	case c.x != nil:
		c.x.windowBytes += c.x.minBytes
	}
}

// backedUp reports whether enough input waits that no more should be read.
func (c *Conn) backedUp() bool {
	switch {
	case c.phase >= phaseFlush:
		return false
	case c.socket != nil:
		return c.socket.input != nil && len(c.socket.input.held) >= pauseBytes
	case c.held != nil:
		return len(c.held.bytes) >= pauseBytes
	}
	return c.x != nil && c.x.backedUp()
}

func (x *Exchange) backedUp() bool {
	if p := x.parked; p != nil {
		return len(p.pieces) > 0 && len(p.pieces[0]) >= pauseBytes
	}
	z, _ := x.body.(*inflater)
	return !x.responded && (x.bodyPaused || (z != nil && z.takenBytes-decoderBytes >= pauseBytes))
}

// PauseBody stops or resumes reading the request's body. Body.Data may still be
// called meanwhile: see loop.Pauser. Responding ends the pause.
func (x *Exchange) PauseBody(pause bool) {
	if x.Alive() {
		x.bodyPaused = pause
		x.conn.updateReadPause()
	}
}

// WasPaused reports whether reading was paused at any time since the last call,
// which may have delayed a pong. WebSocket only.
func (p *Peer) WasPaused() bool {
	was := p.c.socket.wasPaused
	p.c.socket.wasPaused = false
	return was || p.c.paused()
}
