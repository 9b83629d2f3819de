package serve

import "github.com/sluice-relay/sluice/engine/loop"

// PendingHandler is a SocketHandler that answers messages later without holding
// its input.
type PendingHandler interface {
	// AnswersPending reports whether a message is still unanswered, which keeps a
	// half-closed connection open.
	AnswersPending() bool
}

// LongPoll is a Body that delays its answer on purpose.
type LongPoll interface {
	// EndWait asks for a prompt answer, because the client has half-closed or left;
	// TCP does not say which. It may be called repeatedly.
	EndWait()
}

// OnInputEnd implements loop.HalfCloseHandler: the connection stays open until its
// input is answered (R732). A timer polls for that, so that the code which writes, such
// as the delivery of events, needs no check of its own.
func (c *Conn) OnInputEnd() (keepOpen bool) {
	c.endLongPoll()
	if !c.answering() {
		return false
	}
	l, check := c.w.loop, new(loop.Timer)
	check.Fire = func() {
		defer c.contain()
		c.endLongPoll()
		if c.answering() {
			l.Schedule(check, l.Now().Add(loop.WheelTick))
		} else {
			c.close()
		}
	}
	l.Schedule(check, l.Now())
	return true
}

func (c *Conn) endLongPoll() {
	if c.x != nil {
		if poll, ok := c.x.body.(LongPoll); ok {
			poll.EndWait()
		}
	}
}

// answering reports whether complete input is unanswered, or an answer unsent.
func (c *Conn) answering() bool {
	switch {
	case c.out.Dead() || c.phase > phaseFlush:
		return false
	case c.phase == phaseStream:
		return c.peer != nil && c.peer.member.Finite()
	case c.unsentBytes() > 0:
		return true
	case c.phase == phaseHTTP:
		return c.blocked() || c.held != nil
	case c.socket == nil || c.receiver() == nil:
		return false
	}
	h, ok := c.receiver().handler.(PendingHandler)
	return c.socket.holding || c.socket.hasBacklog() || (ok && h.AnswersPending())
}
