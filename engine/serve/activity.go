package serve

import (
	"math"
	"time"
)

// A ping waits behind the output that precedes it, and its pong behind the peer's input.
// On a slow link either can take longer than a protocol allows for the pong. This file
// tells such a peer from a dead one.

// Progress returns a number that changes whenever the peer takes bytes. TakenBytes alone
// does not tell: the kernel takes output in large steps, seconds apart on a slow link. It
// asks the kernel.
func (p *Peer) Progress() int64 { return p.c.progress() }

func (c *Conn) progress() int64 { return c.takenBytes() + c.receivedBytes() }

// receivedBytes returns how much of the output the peer has acknowledged.
func (c *Conn) receivedBytes() int64 { return c.takenBytes() - int64(c.tr.UnackedBytes()) }

// backlogSample is the state of a socket's output at one instant. Positions are modulo 4 GiB.
type backlogSample struct {
	at       instant
	received uint32
	pending  uint32 // bytes beyond received, in the kernel or in the relay
}

// sampleBacklog compares the output with the previous sample. A peer that has taken some of
// the bytes that were pending then, but not all, is alive and cannot have seen a ping that
// was sent since. It counts as heard at the time of that sample, so a peer that has died in
// between gains nothing. One that has taken everything must answer for itself: the kernel
// of a hung process acknowledges bytes too.
func (c *Conn) sampleBacklog() {
	s := c.socket
	now := c.w.instantAt(c.w.loop.Now())
	last := s.backlog
	if now == last.at {
		return
	}
	received := c.receivedBytes()
	if taken := uint32(received) - last.received; taken > 0 && taken < last.pending {
		s.heardAt = max(s.heardAt, last.at)
		s.wasBusy = true
	}
	pending := c.takenBytes() + c.unsentBytes() - received
	s.backlog = backlogSample{at: now, received: uint32(received), pending: uint32(pending)}
}

// LastHeard returns when the peer was last known to be alive, rounded up to loop.WheelTick.
// That is when input last arrived, including held input, or when it was working through a
// backlog of output, as far as successive calls can tell. So call it before each ping. A peer
// counts as heard while reading is paused. It asks the kernel. WebSocket only.
func (p *Peer) LastHeard() time.Time {
	c := p.c
	if c.paused() {
		return p.Now()
	}
	c.sampleBacklog()
	return c.w.timeOf(c.socket.heardAt)
}

// WasBusy reports whether a transfer since the last call may have delayed a pong. The peer
// was then working through a backlog of output, or sending at least as fast as a body must
// arrive. since is the time between the calls. It asks the kernel. WebSocket only.
func (p *Peer) WasBusy(since time.Duration) bool {
	p.c.sampleBacklog()
	s := p.c.socket
	windows := max(int64(since/BodyWindow), 1)
	busy := s.wasBusy || int64(s.inputBytes) >= windows*BodyWindowBytes
	s.wasBusy = false
	s.inputBytes = 0
	return busy
}

func (s *socket) countInput(bytes int) {
	s.inputBytes = uint32(min(int64(s.inputBytes)+int64(bytes), math.MaxUint32))
}
