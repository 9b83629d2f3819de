package serve

import (
	"bytes"

	"github.com/sluice-relay/sluice/codec/wsframe"
)

// AckHandler is a SocketHandler for which the answer to a Ping or a Close
// acknowledges the messages before it.
type AckHandler interface {
	// PostponeAck is called before the connection answers a Ping or a Close. If it
	// returns true, that frame and all later input wait for Peer.Release, and then it
	// is called again. While a PendingHandler has unanswered messages, it is also
	// called before a binary message and before a protocol error, so that neither ends
	// the connection ahead of those answers.
	PostponeAck() bool
}

// HoldHandler is a SocketHandler that can shorten a wait when the peer has more to say.
type HoldHandler interface {
	// OnHeldInput is called when input waits for Peer.Release: a Close frame, or anything
	// after the message that is held. It must not call the peer.
	OnHeldInput()
}

func (c *Conn) reportHeldInput() {
	p := c.receiver()
	if p == nil {
		return
	}
	if h, ok := p.handler.(HoldHandler); ok {
		h.OnHeldInput()
	}
}

// Postpone is Hold, except that Release first passes a copy of text to OnText.
// Call it inside OnText, at most once.
func (p *Peer) Postpone(text []byte) {
	if p.Receives() {
		p.c.socket.postpone(wsframe.Message{Op: wsframe.OpText, Payload: text})
	}
}

func (s *socket) postpone(msg wsframe.Message) {
	if s.input == nil {
		s.input = new(unread)
	}
	kept := msg
	kept.Payload = bytes.Clone(msg.Payload)
	s.input.postponed, s.holding = &kept, true
}

func (s *socket) hasPostponed() bool { return s.input != nil && s.input.postponed != nil }

// postponeAck postpones a Ping or Close if the handler asks for it.
func (c *Conn) postponeAck(msg wsframe.Message) bool {
	p := c.receiver()
	if p == nil {
		return false
	}
	if h, ok := p.handler.(AckHandler); !ok || !h.PostponeAck() {
		return false
	}
	c.socket.postpone(msg)
	if msg.Op == wsframe.OpClose {
		c.reportHeldInput()
	}
	return true
}

// postponeBehindAnswers postpones msg if the handler has answers pending and asks for it.
func (c *Conn) postponeBehindAnswers(msg wsframe.Message) bool {
	p := c.receiver()
	if p == nil {
		return false
	}
	h, ok := p.handler.(PendingHandler)
	if !ok || !h.AnswersPending() || !c.postponeAck(msg) {
		return false
	}
	c.reportHeldInput()
	return true
}

func (c *Conn) handlePostponed() {
	input := c.socket.input
	msg, fault := *input.postponed, input.fault
	input.postponed, input.fault = nil, nil
	if fault != nil {
		c.failSocket(fault)
		return
	}
	c.onMessage(msg)
}
