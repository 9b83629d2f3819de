package netloop

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/share"
)

// A socket's send buffer holds two things: the window, which is sent and not yet
// acknowledged, and what is unsent. The window must grow with the distance, since a
// reader gets one window in each round trip. What is unsent only delays urgent frames.
// SO_SNDBUF bounds their sum, so with Config.TuneWindows a stream leaves that to the
// kernel and bounds the unsent part alone.
//
// A reader that stops reading then holds little. One whose packets vanish keeps its whole
// window, up to 4 MiB, and the kernel has no limit for a group of sockets. So with
// Config.Windows, each stream counts what it writes against a credit, and asks the kernel
// what it holds whenever that is spent:
//
//	less than a fixed buffer   nothing is charged; nearly all streams stay here
//	more                       the excess and one more step are charged to the holder
//	more, and no budget        the stream gets the fixed buffer until there is room again

const (
	// maxUnsentBytes is about a second of a link of 0.5 Mbit/s. The kernel reports room
	// when half of it is left, which lasts 2.6 ms at 100 Mbit/s.
	maxUnsentBytes = 64 << 10
	// windowStepBytes is how far a charge runs ahead of its window.
	windowStepBytes = 256 << 10
	// minPieceBytes is how far a write may exceed the credit. The kernel exceeds a
	// fixed buffer by as much.
	minPieceBytes = 64 << 10
	// windowCheck is how often a window that has shrunk gives its charge back.
	windowCheck = time.Second
	// orphanTime is how long a closed socket may keep a large window for a silent peer.
	orphanTime = 30 * time.Second
)

// Values of conn.creditKiB that are no credit.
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

// excessBytes returns how much more the kernel holds than a fixed buffer would, which is
// twice its nominal size. It is negative for most streams.
func (c *conn) excessBytes() int { return sendMemory(c.fd) - 2*c.r.srv.cfg.SendBufferBytes }

// reviewWindow fits the charge to what the kernel holds, and renews the credit.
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

// closeWindow ends the charge of a connection that is about to be closed. After an orderly
// close the kernel goes on sending, and cannot be asked any more. So what it holds then stays
// charged for as long as it waits for a silent peer.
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
