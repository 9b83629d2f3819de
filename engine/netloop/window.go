package netloop

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/share"
)

// A socket's send buffer holds two things: the window, which is the bytes sent and not
// yet acknowledged, and the bytes not yet sent. The window must grow with the
// round-trip time, since a reader receives at most one window in each round trip.
// Unsent bytes only delay urgent frames. SO_SNDBUF bounds the sum of both. So with
// Config.TuneWindows, a stream lets the kernel size the buffer, and bounds only the
// unsent bytes (TCP_NOTSENT_LOWAT).
//
// A reader that stops reading then holds little kernel memory. But a reader whose
// packets are lost keeps its whole window, up to 4 MiB, and the kernel cannot limit a
// group of sockets. So Config.Windows provides a budget. To save system calls, each
// stream has a credit: the bytes that it may write before it must ask the kernel how
// much memory the socket holds. The answer decides what is charged to the budget:
//
//	less than a fixed buffer   nothing is charged; nearly all streams stay here
//	more                       the excess and one more step are charged to the holder
//	more, and no budget        the stream gets the fixed buffer until there is room again

const (
	// maxUnsentBytes bounds the unsent bytes in the kernel. A link of 0.5 Mbit/s sends
	// that much in about a second, which is how long an urgent frame waits there. The
	// kernel reports writability when half is left, which still gives the loop 2.6 ms
	// to refill it at 100 Mbit/s.
	maxUnsentBytes = 64 << 10
	// windowStepBytes is how much is charged beyond a window's current size, so that
	// the window can grow for a while without another system call.
	windowStepBytes = 256 << 10
	// minPieceBytes is how much one write may always pass to the kernel. A stream's
	// writes are otherwise cut at the point where it must next measure its socket's
	// memory for the budget Config.Windows. The kernel overshoots a send buffer of fixed
	// size by the same amount.
	minPieceBytes = 64 << 10
	// windowCheck is how often a charged window is measured again, so that an idle
	// stream returns its charge to the budget.
	windowCheck = time.Second
	// orphanTime is how long the kernel may keep a closed socket's large window for a
	// silent peer. The kernel's default would hold that memory for many minutes.
	orphanTime = 30 * time.Second
)

// Special values of conn.creditKiB: the connection has no budget to observe, or it must
// measure its window before the next write.
const (
	unmetered   = 0
	creditSpent = -1
)

// window is the state of a stream that has outgrown the fixed buffer. Owned by the loop.
type window struct {
	account *share.Account
	charged int  // bytes
	fixed   bool // it was refused, and SO_SNDBUF is set
	timer   loop.Timer
}

// StreamBuffers implements loop.Transport.
func (c *conn) StreamBuffers() {
	cfg := &c.r.srv.cfg
	switch {
	case c.closed:
	case !cfg.TuneWindows || !limitUnsent(c.fd, min(cfg.SendBufferBytes/2, maxUnsentBytes)):
		setSendBuffer(c.fd, cfg.SendBufferBytes)
	case cfg.Windows != nil:
		c.creditKiB = creditSpent
	}
}

// sendMetered is send for a stream whose window counts against Config.Windows.
func (c *conn) sendMetered(p []byte) (n int, err error) {
	for n < len(p) {
		if c.creditKiB == creditSpent {
			c.reviewWindow()
		}
		creditBytes := int(c.creditKiB) << 10
		piece := p[n:min(n+max(creditBytes, minPieceBytes), len(p))]
		sent, err := c.send(piece)
		n += sent
		if sent > 0 {
			const packetBytes = 2 << 10 // the kernel's bookkeeping, rounded up
			c.setCredit(creditBytes - sent - packetBytes)
		}
		if sent < len(piece) {
			return n, err
		}
	}
	return n, nil
}

func (c *conn) setCredit(bytes int) {
	if bytes < 1<<10 {
		c.creditKiB = creditSpent
		return
	}
	c.creditKiB = int16(min(bytes, maxSendBuffer) >> 10)
}

// excessBytes returns the socket's send memory minus what a send buffer of the fixed size
// SendBufferBytes could hold, which is twice that size because the kernel doubles
// SO_SNDBUF. The result is negative for most streams.
func (c *conn) excessBytes() int { return sendMemory(c.fd) - 2*c.r.srv.cfg.SendBufferBytes }

// reviewWindow measures the socket's send memory, adjusts the charge to the budget
// accordingly, and sets how much may be written before the next measurement.
func (c *conn) reviewWindow() {
	excess := c.excessBytes()
	w := c.r.windows[c]
	if w == nil && excess < 0 {
		c.setCredit(-excess)
		return
	}
	if w == nil {
		w = c.openWindow()
	}
	c.resizeWindow(w, excess)
	if w.fixed {
		c.setCredit(windowStepBytes) // the kernel enforces the bound; this paces the retries
	} else {
		c.setCredit(w.charged - excess)
	}
	switch {
	case w.charged > 0:
		if !w.timer.Scheduled() {
			c.r.loop.Schedule(&w.timer, c.r.loop.Now().Add(windowCheck))
		}
	case w.fixed:
		c.r.loop.Cancel(&w.timer)
	default:
		c.forgetWindow(w)
	}
}

func (c *conn) openWindow() *window {
	w := &window{account: c.r.srv.cfg.Windows.Account(c.callHolder())}
	w.timer.Fire = c.reviewWindow
	if c.r.windows == nil {
		c.r.windows = map[*conn]*window{}
	}
	c.r.windows[c] = w
	return w
}

func (c *conn) callHolder() string {
	defer c.r.loop.Recover()
	return loop.WindowHolderOf(c.h)
}

func (c *conn) resizeWindow(w *window, excess int) {
	switch {
	case w.fixed && w.charged > 0: // its large window is still draining
		w.shrinkTo(excess - minPieceBytes)
	case w.fixed:
		if w.growTo(windowStepBytes) {
			w.fixed = !releaseSendBuffer(c.fd)
		}
		if w.fixed {
			w.shrinkTo(0)
		}
	case excess < 0:
		w.shrinkTo(0)
	case excess < w.charged:
		w.shrinkTo(excess + windowStepBytes)
	case !w.growTo(excess + windowStepBytes):
		w.fixed = true
		setSendBuffer(c.fd, c.r.srv.cfg.SendBufferBytes)
	}
}

// growTo raises the charge, and reports whether the holder had room.
func (w *window) growTo(bytes int) bool {
	if !w.account.Take(int64(bytes - w.charged)) {
		return false
	}
	w.charged = bytes
	return true
}

// shrinkTo lowers the charge, if it is higher.
func (w *window) shrinkTo(bytes int) {
	bytes = min(max(bytes, 0), w.charged)
	w.account.Give(int64(w.charged - bytes))
	w.charged = bytes
}

func (c *conn) forgetWindow(w *window) {
	c.r.loop.Cancel(&w.timer)
	delete(c.r.windows, c)
}

// closeWindow returns to the budget Config.Windows what was charged for the send buffer
// of a connection that is about to be closed. After an abort it does so at once. After an
// orderly close the kernel keeps sending, but the socket can no longer be measured. So
// the memory that it holds now stays charged for orphanTime, which is how long the kernel
// is told to wait for a silent peer.
func (c *conn) closeWindow() {
	w := c.r.windows[c]
	if w == nil {
		return
	}
	c.forgetWindow(w)
	if c.aborted {
		w.shrinkTo(0)
		return
	}
	w.shrinkTo(c.excessBytes())
	if w.charged > 0 {
		setAckTimeout(c.fd, orphanTime)
		w.timer.Fire = func() { w.shrinkTo(0) }
		c.r.loop.Schedule(&w.timer, c.r.loop.Now().Add(orphanTime))
	}
}
