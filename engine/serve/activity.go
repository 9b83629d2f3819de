package serve

import (
	"math"
	"time"
)

// A ping waits behind the output that precedes it, and the pong behind the data that
// the peer is sending. On a slow link either wait can exceed a protocol's timeout for
// the pong. This file distinguishes such a slow peer from a dead one.

// Progress returns a number that changes whenever the peer receives bytes. TakenBytes
// alone would not show that, because the kernel accepts output in large steps, seconds
// apart on a slow link. It makes a system call.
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

// sampleBacklog compares the socket's output with the previous sample, to find out
// whether the peer is alive. A peer that has acknowledged some but not all of the bytes
// that were pending then is alive, and cannot yet have seen a ping that was sent since.
// It counts as heard at the time of the previous sample, so a peer that has died in
// between gains no time. A peer that has acknowledged everything does not count as
// heard and must send a pong, because the kernel of a hung process acknowledges bytes
// too.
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

// LastHeard returns when the peer was last known to be alive, rounded up to
// loop.WheelTick. That is when input last arrived, including input that is not yet
// handled, or when the peer was still reading a backlog of output. The latter is found
// by comparing successive calls, so call it before each ping. While the relay has
// paused reading, it returns the current time. It makes a system call. WebSocket only.
func (p *Peer) LastHeard() time.Time {
	c := p.c
	if c.paused() {
		return p.Now()
	}
	c.sampleBacklog()
	return c.w.timeOf(c.socket.heardAt)
}

// WasBusy reports whether a transfer since the last call may have delayed a pong: the
// peer was reading a backlog of output, or was sending at least BodyWindowBytes per
// BodyWindow. since is the time between the calls. It makes a system call. WebSocket
// only.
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
