package netloop

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// pausedAckTime is how long a peer may leave output or keep-alive probes unacknowledged
// while we have paused reading from it. It replaces the protocols' idle timeouts, which
// cannot work while the peer's input is not read.
const pausedAckTime = 90 * time.Second

// ReadsPaused implements loop.Pauser.
func (c *conn) ReadsPaused() bool { return c.input == inputPaused || c.input == inputEnded }

// PauseReads implements loop.Pauser.
func (c *conn) PauseReads(pause bool) {
	switch {
	case c.closePending || c.closed || !c.r.canPause():
	case pause && c.input == inputOpen:
		c.setInput(inputPaused, pausedAckTime)
		c.watchHangUp()
	case !pause && c.input == inputPaused:
		c.setInput(inputOpen, 0)
	}
}

func (c *conn) setInput(state inputState, ackTime time.Duration) {
	c.input = state
	setAckTimeout(c.fd, ackTime) // fails for Unix sockets, whose peers cannot vanish silently
	c.setReading(state != inputPaused)
}

// checkHangUp handles an event for a connection that is not being read.
func (c *conn) checkHangUp() {
	switch {
	case !hungUp(c.fd):
		c.watchHangUp()
	case c.input == inputEnded:
		c.Close()
	default:
		c.setInput(inputBroken, 0)
	}
}

// outlivesInput reports whether c stays open after the peer's FIN, because its
// handler has more to send.
func (c *conn) outlivesInput() bool {
	return !c.closePending && c.input != inputBroken && c.callInputEnd() && !c.closePending
}

func (c *conn) callInputEnd() (keepOpen bool) {
	defer c.r.loop.Recover()
	h, ok := c.h.(loop.HalfCloseHandler)
	return ok && h.OnInputEnd()
}
