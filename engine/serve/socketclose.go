package serve

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/wsframe"
)

// onPeerClose answers a Close with a Close, or ends a handshake that this side
// began.
func (c *Conn) onPeerClose(code int) {
	c.socket.peerClosed = true
	c.notifyPeerClose(code)
	if c.phase == phaseGone {
		return
	}
	if !c.socket.closing {
		c.sendClose(code, "", nil)
	}
	c.closeAfterFlush()
	c.afterWrite()
}

func (c *Conn) notifyPeerClose(code int) {
	if h := c.controlHandler(); h != nil {
		defer c.contain()
		h.OnPeerClose(code)
	}
}

// notifyFault calls OnFault and returns its frame.
func (c *Conn) notifyFault(err *wsframe.Error) (last []byte) {
	if h := c.controlHandler(); h != nil {
		defer c.contain()
		last = h.OnFault(err)
	}
	return last
}

// failSocket closes a connection that violated the protocol. Others are
// unaffected (R333).
func (c *Conn) failSocket(err error) {
	// The handler may still have to acknowledge, with a pong, events that came before
	// the protocol error. Closing first would leave them stored but unacknowledged, and
	// the client would send them again. So the error waits in line, like a message.
	if c.postponeBehindAnswers(wsframe.Message{}) {
		c.socket.input.fault = err
		return
	}
	c.w.stats.ProtocolErrors++
	c.noteEnd("websocket-protocol")
	code, reason := 1002, ""
	if errors.Is(err, wsframe.ErrMessageTooBig) {
		reason = c.tooBigReason()
	}
	var last []byte
	if e, ok := errors.AsType[*wsframe.Error](err); ok {
		code = e.CloseCode()
		// The handler may add a last frame that explains the fault. If it panics, the
		// connection is gone when it returns.
		last = c.notifyFault(e)
		if c.phase == phaseGone {
			return
		}
	}
	c.closeAfterFrame(last, code, reason)
}

func (c *Conn) tooBigReason() string {
	setting := ""
	if c.peer != nil {
		if h, ok := c.peer.handler.(LimitHandler); ok {
			setting = h.LimitSetting()
		}
	}
	return fmt.Sprintf("message is larger than %d bytes (%s)",
		cmp.Or(c.socket.limit, wsframe.DefaultLimit), cmp.Or(setting, "fixed limit"))
}

// closeWith sends a Close frame and closes without waiting for an answer.
func (c *Conn) closeWith(code int, reason string) { c.closeAfterFrame(nil, code, reason) }

// closeAfterFrame is closeWith with a frame before the Close, nil for none.
func (c *Conn) closeAfterFrame(last []byte, code int, reason string) {
	if !c.socket.closing {
		c.sendClose(code, reason, last)
	}
	c.closeAfterFlush()
	c.afterWrite()
}

// sendClose drops unsent output, finishes the frame that is partly written, and
// sends last, unless it is nil, and a Close.
func (c *Conn) sendClose(code int, reason string, last []byte) {
	if p := c.peer; p != nil {
		c.setPeer(nil)
		p.closed()
	}
	c.socket.closing = true
	c.out.DropUnsent()
	c.out.Send(last)
	c.out.Send(wsframe.AppendClose(nil, code, reason))
}
