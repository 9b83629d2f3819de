package serve

import (
	"math"
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/fanout"
)

// StreamHandler is a protocol's side of a connection that receives events. All
// methods are called on the connection's loop. A handler that never subscribes
// can embed fanout.NoSubscriptions.
type StreamHandler interface {
	fanout.Owner

	// OnTimer is called when the timer of Peer.SetTimer fires.
	OnTimer()
	// OnDrained is called after Peer.NotifyDrained, once all output is written.
	OnDrained()
	// Stalled is called when the peer has read nothing for StallTimeout (R424), or
	// for the time given to SetStallTimeout.
	Stalled()
	// OnShutdown is called when the relay shuts down.
	OnShutdown()
	// OnClose is called once, when the peer is gone or about to be closed. It is the
	// last call, except after Peer.CloseAndListen.
	OnClose()
}

// SocketHandler is a StreamHandler that also receives messages.
type SocketHandler interface {
	StreamHandler

	// OnText takes one text message: borrowed until return.
	OnText(text []byte)
	// OnBinary takes one binary message: borrowed until return.
	OnBinary(data []byte)
	// Overloaded is called when there is no memory for the peer's input (R46). It
	// must close the socket.
	Overloaded()
}

// ControlHandler is a SocketHandler that also sees control frames, which the
// connection answers by itself. The methods are called on the loop.
type ControlHandler interface {
	SocketHandler

	// OnPong is called for every Pong, solicited or not.
	OnPong()
	// OnPeerClose receives the code of the peer's Close frame, or 0 if it has
	// none. The connection replies, and OnClose follows. It is not called if the
	// handler closed first.
	OnPeerClose(code int)
	// OnFault is called on a framing error. It may return a frame, shared from
	// then on, to send before the Close frame with the error's code. OnClose
	// follows.
	OnFault(err *wsframe.Error) (last []byte)
}

// LimitHandler is a SocketHandler whose message limit comes from a setting.
type LimitHandler interface {
	// LimitSetting returns the name of the setting behind the current
	// Peer.SetLimit, "" for a fixed limit. The reason of close 1009 names it.
	LimitSetting() string
}

// Peer is the protocol's view of a connection that receives events: an SSE
// stream or a WebSocket. Loop only. After the handler's OnClose its methods do
// nothing, but see CloseAndListen.
type Peer struct {
	c         *Conn
	handler   StreamHandler
	chunked   bool // SSE over HTTP/1.1, without gzip
	keepAlive bool // the connection serves requests after the stream
	drain     bool // NotifyDrained was called
	gone      bool
	// stallMillis overrides StallTimeout unless it is 0.
	stallMillis int32
	// Last, so that the fields which SendFrames reads are adjacent in memory.
	member fanout.Member
}

func (c *Conn) newPeer(h StreamHandler, finite bool) *Peer {
	p := &Peer{c: c, handler: h}
	c.w.set.InitMember(&p.member, &c.out, h, finite)
	c.setPeer(p)
	return p
}

// Member returns the peer's delivery state.
func (p *Peer) Member() *fanout.Member { return &p.member }

// Worker returns the worker of the connection's loop.
func (p *Peer) Worker() *Worker { return p.c.w }

// Now returns the loop's time.
func (p *Peer) Now() time.Time { return p.c.w.loop.Now() }

// RemoteAddr returns the peer's address.
func (p *Peer) RemoteAddr() netip.AddrPort { return p.c.tr.RemoteAddr() }

// Chunked reports whether the frames of an SSE stream must be HTTP chunks. Those
// of a gzip stream are bare text.
func (p *Peer) Chunked() bool { return p.chunked }

// Gone reports whether OnClose was called.
func (p *Peer) Gone() bool { return p.gone }

// Send sends a frame behind everything that is queued. frame is shared from now
// on.
func (p *Peer) Send(frame []byte) {
	if !p.gone {
		p.c.out.Send(frame)
		p.c.afterSend()
	}
}

// SendFrames writes a batch of whole frames if nothing is unsent; see
// fanout.Output.SendFrames. If some are not accepted, call NotifyDrained and
// continue in OnDrained. A peer that is gone accepts all.
func (p *Peer) SendFrames(batch []byte, frames [][]byte) (accepted int) {
	if p.gone {
		return len(frames)
	}
	accepted = p.c.out.SendFrames(batch, frames)
	p.c.afterSend()
	return accepted
}

// QueuedBytes returns what is accepted for the peer and not taken by the kernel.
func (p *Peer) QueuedBytes() int64 { return p.member.QueuedBytes() }

// HasUnsent reports whether the output has unsent bytes. It touches less memory than
// QueuedBytes, which also counts the events that wait for the next flush.
func (p *Peer) HasUnsent() bool { return p.c.out.UnsentBytes() > 0 }

// TakenBytes returns how many bytes the kernel has taken so far.
func (p *Peer) TakenBytes() int64 { return p.c.out.TakenBytes() }

// Subscribe registers a subscription: see fanout.Member.Subscribe.
func (p *Peer) Subscribe(sub *fanout.Sub, plan fanout.Plan, ack []byte) {
	if !p.gone {
		p.member.Subscribe(sub, plan, ack)
		p.c.afterSend()
	}
}

// Unsubscribe ends a subscription: see fanout.Member.Unsubscribe.
func (p *Peer) Unsubscribe(id string, ack []byte) {
	if !p.gone {
		p.member.Unsubscribe(id, ack)
		p.c.afterSend()
	}
}

// Command is like Urgent, but reports whether the frame was accepted. It is not
// accepted if the peer is gone, or is disconnected now because its backlog is too
// large.
func (p *Peer) Command(frame []byte) bool {
	if p.gone || !p.member.Urgent(frame) {
		return false
	}
	p.c.afterSend()
	return true
}

// Reply sends the answer to a request: see fanout.Member.Reply.
func (p *Peer) Reply(frame []byte) {
	if !p.gone {
		p.member.Reply(frame)
		p.c.afterSend()
	}
}

// Urgent sends a frame at the next frame boundary. frame is shared from now on.
func (p *Peer) Urgent(frame []byte) {
	if !p.gone {
		p.member.Urgent(frame)
		p.c.afterSend()
	}
}

// afterSend starts stall detection if bytes remain unsent.
func (c *Conn) afterSend() {
	if c.phase < phaseFlush && c.unsentBytes() > 0 {
		c.watchStall()
	}
}

// SetTimer schedules OnTimer after d, replacing any earlier timer.
func (p *Peer) SetTimer(d time.Duration) {
	if !p.gone {
		p.c.setDeadline(dueOwner, d)
	}
}

// SetHeartbeat is SetTimer for a timer that repeats. It may fire up to a fifth of
// interval early, so that the peers of an idle loop share its wake-ups.
func (p *Peer) SetHeartbeat(interval time.Duration) {
	if !p.gone {
		p.c.setDeadlineAt(dueOwner, p.c.w.nextHeartbeat(interval))
	}
}

// SetStallTimeout overrides StallTimeout for this peer, within 1 ms to 24 days.
// Progress is checked every RetryInterval, or every d if that is shorter.
func (p *Peer) SetStallTimeout(d time.Duration) {
	p.stallMillis = int32(min(max(d.Milliseconds(), 1), math.MaxInt32))
	if c := p.c; !p.gone && c.due[dueStall] != 0 {
		c.shortenDeadline(dueStall, c.retryInterval())
	}
}

// retryInterval is how often the output's progress is checked.
func (c *Conn) retryInterval() time.Duration { return min(RetryInterval, c.stallTimeout()) }

// stallTimeout is how long the connection's peer may take nothing.
func (c *Conn) stallTimeout() time.Duration {
	if c.peer == nil || c.peer.stallMillis == 0 {
		return StallTimeout
	}
	return time.Duration(c.peer.stallMillis) * time.Millisecond
}

// NotifyDrained requests a call of OnDrained once all output is written, which
// may be immediately.
func (p *Peer) NotifyDrained() {
	p.drain = true
	if !p.gone && p.member.QueuedBytes() == 0 {
		p.drained()
	}
}

func (p *Peer) drained() {
	if p.drain && !p.gone {
		p.drain = false
		p.handler.OnDrained()
	}
}

// EndStream ends a stream gracefully: it sends the last chunk if the stream is
// chunked, and closes the connection unless it can serve more requests. A
// WebSocket is closed without a Close frame, so its peer sees a lost
// connection.
func (p *Peer) EndStream() {
	if p.gone {
		return
	}
	c := p.c
	p.NoteEnd("stream-complete")
	if c.out.EncodesStream() {
		p.endGzip()
	} else if p.chunked {
		c.out.Send(lastChunk)
	}
	c.setPeer(nil)
	p.closed()
	if !p.keepAlive || c.w.stopping {
		c.closeAfterFlush()
		c.afterWrite()
		return
	}
	c.setPhase(phaseHTTP)
	c.setDeadline(dueIdle, c.w.cfg.IdleTimeout)
	c.afterWrite()
}

var lastChunk = []byte(http1.LastChunk)

// Abort resets the connection.
func (p *Peer) Abort() {
	if !p.gone {
		p.c.abort()
	}
}

// CloseNow closes the connection at once, in the middle of a frame if need be. What the
// kernel has already accepted is still sent.
func (p *Peer) CloseNow() {
	if !p.gone {
		p.NoteEnd("closed-by-relay")
		p.c.close()
	}
}

// DropUnsent forgets what is queued, except for the rest of a frame that is
// partly written.
func (p *Peer) DropUnsent() {
	if !p.gone {
		p.c.out.DropUnsent()
	}
}

// AfterRelease calls f once the peer no longer occupies a connection. That can be seconds
// after OnClose, if the client ignores the close. Call it once, from OnClose.
func (p *Peer) AfterRelease(f func()) {
	c := p.c
	if c.phase == phaseGone || p.keepAlive {
		f()
		return
	}
	if c.w.afterRelease == nil {
		c.w.afterRelease = map[*Conn]func(){}
	}
	c.w.afterRelease[c] = f
}

// closed ends the peer and notifies its handler.
func (p *Peer) closed() {
	if p.gone {
		return
	}
	p.NoteEnd(ReasonClient)
	p.c.w.ending = nil
	delete(p.c.w.listed.peers, p)
	delete(p.c.w.listed.inKernel, p)
	p.gone = true
	p.member.Close()
	p.c.clearDeadline(dueOwner)
	p.notifyClosed()
}

// notifyClosed calls OnClose. A panic there is only counted.
func (p *Peer) notifyClosed() {
	defer p.c.w.loop.Recover()
	p.handler.OnClose()
}
