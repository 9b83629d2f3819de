package serve

import (
	"time"

	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/share"
)

const (
	// socketShare limits one socket's held input to a quarter of the budget, so that a
	// single connection cannot use it all.
	socketShare = 4
	// backlogShare is how much buffered input is handled in one turn after
	// Peer.Release, so that a large backlog does not block the loop.
	backlogShare = 32 << 10
	// maxUnsentPongs is how many pongs may wait for a peer that does not read; more
	// are left out (RFC 6455 section 5.5.3).
	maxUnsentPongs = 16
	// CloseTimeout is how long a peer may take to finish the closing handshake
	// (R462); BackpressureTimeout the same for one that did not read (R428).
	CloseTimeout        = 2 * time.Second
	BackpressureTimeout = 5 * time.Second
)

// socket is the WebSocket state of a connection.
type socket struct {
	reader     *wsframe.Reader // nil between messages
	limit      int64           // maximum message size in bytes
	input      *unread         // nil when all input was handled
	pongs      *pongs          // nil when none is unsent
	heardAt    instant
	backlog    backlogSample
	inputBytes uint32       // see Peer.WasBusy
	wasBusy    bool         // likewise
	whole      bool         // messages come in one frame each
	mode       deflate.Mode // of the output
	deflate    bool         // the peer may send compressed messages
	holding    bool
	wasPaused  bool // see Peer.WasPaused
	resuming   bool // resumeBacklog is scheduled
	closing    bool // our Close frame is sent or queued
	peerClosed bool // the peer's Close has come
}

// unread is input that was not handed over yet.
type unread struct {
	held      []byte
	account   *share.Account   // nil until something is taken
	taken     int64            // budget reserved for this input and an unfinished message
	inflation *inflation       // the message before held; nil if none
	postponed *wsframe.Message // likewise; see Peer.Postpone
	fault     error            // a protocol error, for which an empty postponed stands
}

// pongs tracks possibly unsent pongs by the output offset at which each is
// written.
type pongs struct {
	outAt [maxUnsentPongs]int64
	count int
}

// SetLimit bounds the next messages (R332). WebSocket only.
func (p *Peer) SetLimit(bytes int64) {
	if s := p.c.socket; s != nil {
		s.limit = bytes
		if s.reader != nil {
			s.reader.Limit = bytes
		}
	}
}

// takeHeld removes and returns the held input.
func (s *socket) takeHeld() []byte {
	if s.input == nil {
		return nil
	}
	held := s.input.held
	s.input.held = nil
	return held
}

// hold appends p to the held input. If given is set and nothing is held, it
// takes over p without copying.
func (s *socket) hold(p []byte, given bool) {
	if len(p) == 0 {
		return
	}
	if s.input == nil {
		s.input = new(unread)
	}
	if given && len(s.input.held) == 0 {
		s.input.held = p
		return
	}
	s.input.held = append(s.input.held, p...)
}

// Hold pauses message delivery until Release. Reading pauses too (R730). If the
// transport cannot pause, input is buffered up to a quarter of the budget (R46).
// WebSocket only.
func (p *Peer) Hold() {
	if s := p.c.socket; s != nil && p.Receives() {
		s.holding = true
	}
}

// HeldBytes returns how much input has arrived since Hold and is still to be
// delivered. WebSocket only.
func (p *Peer) HeldBytes() int {
	if s := p.c.socket; s != nil && s.input != nil {
		return len(s.input.held)
	}
	return 0
}

// Release resumes message delivery after Hold. Do not call it from any
// connection's OnText or OnBinary: the current message is in a shared buffer. A
// large backlog is delivered over several turns.
func (p *Peer) Release() {
	c, s := p.c, p.c.socket
	if !p.Receives() || s == nil || !s.holding {
		return
	}
	s.holding = false
	c.readBacklog(backlogShare)
}

// hasBacklog reports whether input waits although the handler does not hold it.
func (s *socket) hasBacklog() bool {
	return !s.holding && s.input != nil && (len(s.input.held) > 0 || s.inflating() || s.hasPostponed())
}

// readBacklog handles up to n bytes of held input and schedules the rest.
func (c *Conn) readBacklog(n int) {
	s := c.socket
	held := s.takeHeld()
	n = min(n, len(held))
	n -= len(c.readFrames(held[:n], &c.w.frames))
	if c.phase != phaseSocket {
		return
	}
	s.hold(held[n:], true) // no copy: a handler may hold again at each message
	c.chargeSocket()
	c.scheduleBacklog()
}

// scheduleBacklog sees to it that unread input is handled.
func (c *Conn) scheduleBacklog() {
	switch s := c.socket; {
	case s.holding && s.input != nil && len(s.input.held) > 0:
		c.reportHeldInput()
	case s.hasBacklog() && !s.resuming:
		s.resuming = true
		c.w.yield(c.resumeBacklog)
	}
}

func (c *Conn) resumeBacklog() {
	defer c.contain()
	c.socket.resuming = false
	if c.socket.hasBacklog() {
		c.readBacklog(backlogShare)
	}
}

// finishBacklog handles the whole backlog of a connection that has ended: a
// publisher may disconnect right after its last message.
func (c *Conn) finishBacklog() {
	defer c.contain()
	s := c.socket
	for i := 0; i < lastShares && s != nil && s.hasBacklog(); i++ {
		c.readBacklog(len(s.input.held))
	}
}

// CloseSocket begins the closing handshake. It queues a Close frame after
// pending output, and resets the connection unless the peer answers within
// timeout. The handler gets OnClose now. WebSocket only.
func (p *Peer) CloseSocket(code int, reason string, timeout time.Duration) {
	if p.gone {
		return
	}
	p.beginClose(code, reason, timeout)
	p.c.skipHeld()
}

// beginClose ends the peer and queues the Close frame.
func (p *Peer) beginClose(code int, reason string, timeout time.Duration) {
	c := p.c
	p.NoteEnd("closed-by-relay")
	c.socket.closing = true
	c.setPeer(nil)
	p.closed() // replies that waited go out first
	c.out.Send(wsframe.AppendClose(nil, code, reason))
	c.setDeadline(dueClose, timeout)
	c.afterWrite()
}

// skipHeld discards held messages up to the peer's Close frame. It uses its own
// scratch buffer, since it may run while another connection's message is being
// handled.
func (c *Conn) skipHeld() {
	s := c.socket
	held := s.takeHeld()
	s.holding = false
	if len(held) == 0 && !s.hasPostponed() {
		return
	}
	c.readFrames(held, new(wsframe.Scratch))
	if c.phase == phaseSocket {
		c.chargeSocket()
	}
}

// feedSocket processes input as WebSocket frames.
func (c *Conn) feedSocket(p []byte) {
	s := c.socket
	s.heardAt = c.w.instantAt(c.w.loop.Now())
	if s.hasBacklog() {
		s.hold(p, false)
		c.readBacklog(len(p)) // as much as arrives, so that it cannot grow
		return
	}
	rest := c.readFrames(p, &c.w.frames)
	if c.phase != phaseSocket {
		return
	}
	s.hold(rest, false)
	c.chargeSocket()
	c.scheduleBacklog()
}

// readFrames handles the messages in p. If the handler calls Hold, or inflation
// uses up its share of the turn, it returns the rest.
func (c *Conn) readFrames(p []byte, frames *wsframe.Scratch) (rest []byte) {
	defer c.flushCoalesced()
	s := c.socket
	first, share := true, inflateShare
	if s.hasPostponed() && !s.holding {
		c.handlePostponed()
	}
	if s.inflating() && !s.holding {
		share = c.inflate(share)
	}
	for len(p) > 0 && c.phase == phaseSocket && !s.holding && !s.inflating() {
		if s.reader == nil {
			s.reader = c.w.readers.get()
			s.reader.Limit = s.limit
			s.reader.Whole = s.whole
			s.reader.Deflate = s.deflate
		}
		n, msg, err := s.reader.Feed(p, frames)
		p = p[n:]
		if err != nil {
			c.failSocket(err)
			return nil
		}
		if msg.Complete() {
			// The reply to the first data message does not wait for the rest.
			if len(p) > 0 && (!first || msg.Op == wsframe.OpPing) {
				c.coalesce()
			}
			first = false
			if msg.Compressed {
				s.startInflating(msg)
				share = c.inflate(share)
			} else {
				c.onMessage(msg)
			}
		}
	}
	if s.reader != nil && s.reader.AtRest() {
		c.dropReader()
	}
	return p
}

func (c *Conn) dropReader() {
	if s := c.socket; s.reader != nil {
		c.w.readers.put(s.reader)
		s.reader = nil
	}
}

// chargeSocket adjusts the socket's budget reservation to the input it holds
// (R46).
func (c *Conn) chargeSocket() {
	defer c.updateReadPause()
	s := c.socket
	var held, part int64
	if s.input != nil {
		held = int64(len(s.input.held))
	}
	if s.reader != nil {
		part = int64(s.reader.HeldBytes())
	}
	if s.inflating() {
		part += int64(s.input.inflation.HeldBytes())
	}
	if s.hasPostponed() {
		part += 1 + int64(len(s.input.postponed.Payload)) // an empty frame must keep s.input too
	}
	now := held + part
	if s.input == nil {
		if now == 0 {
			return
		}
		s.input = new(unread)
	}
	if held > c.w.cfg.Budget.LimitBytes()/socketShare || !s.input.resize(c, now) {
		c.w.stats.OverLimit++
		c.noteEnd("overload")
		if c.peer != nil {
			c.peer.socketHandler().Overloaded()
		} else {
			c.closeWith(1013, c.w.BudgetReason())
		}
		return
	}
	if now == 0 {
		s.input = nil
	}
}

// releaseSocket discards all buffered input. No more messages are delivered.
func (c *Conn) releaseSocket() {
	delete(c.w.listening, c)
	s := c.socket
	if s.inflating() {
		s.input.inflation.free()
	}
	if s.input != nil {
		s.input.resize(c, 0)
		s.input = nil
	}
	c.dropReader()
}

// socketHandler returns a WebSocket peer's handler, whose type Upgrade
// guarantees.
func (p *Peer) socketHandler() SocketHandler { return p.handler.(SocketHandler) }

// controlHandler returns nil if the handler is not a ControlHandler or the peer
// is gone.
func (c *Conn) controlHandler() ControlHandler {
	if c.peer == nil {
		return nil
	}
	h, _ := c.peer.handler.(ControlHandler)
	return h
}

func (c *Conn) onMessage(msg wsframe.Message) {
	switch msg.Op {
	case wsframe.OpPing:
		if !c.postponeAck(msg) {
			c.pong(msg.Payload)
		}
	case wsframe.OpPong:
		if h := c.controlHandler(); h != nil {
			defer c.contain()
			h.OnPong()
		}
	case wsframe.OpClose:
		if !c.postponeAck(msg) {
			c.onPeerClose(msg.Code)
		}
	case wsframe.OpText:
		if p := c.receiver(); p != nil {
			defer c.contain()
			p.socketHandler().OnText(msg.Payload)
		}
	case wsframe.OpBinary:
		if c.peer != nil && !c.postponeBehindAnswers(msg) {
			defer c.contain()
			c.peer.socketHandler().OnBinary(msg.Payload)
		}
	}
}

// pong answers a ping, unless maxUnsentPongs are still unsent. To count those, it
// records an output offset for each: a pong overtakes other queued frames, so it is
// certainly written once as many bytes as are queued now have been.
func (c *Conn) pong(payload []byte) {
	if c.peer == nil {
		return
	}
	s := c.socket
	if s.pongs != nil && s.pongs.forget(c.out.TakenBytes()) == maxUnsentPongs {
		return
	}
	c.peer.Urgent(wsframe.AppendPong(nil, payload))
	unsent := c.out.UnsentBytes()
	if unsent == 0 {
		s.pongs = nil
		return
	}
	if s.pongs == nil {
		s.pongs = new(pongs)
	}
	s.pongs.add(c.out.TakenBytes() + unsent)
}

// forget drops the pongs that were written and returns how many remain.
func (q *pongs) forget(takenBytes int64) int {
	sent := 0
	for sent < q.count && q.outAt[sent] <= takenBytes {
		sent++
	}
	q.count = copy(q.outAt[:], q.outAt[sent:q.count])
	return q.count
}

func (q *pongs) add(outAt int64) {
	q.outAt[q.count] = outAt
	q.count++
}
