package serve

import (
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/share"
)

// heldInput is input that waits behind an unfinished answer: at most HeldBytes
// and HeldRequests (R49). A second parser counts the requests.
type heldInput struct {
	bytes   []byte
	account *share.Account
	taken   int64 // bytes reserved from account
	count   http1.Parser
	heads   int
	broken  bool // not HTTP: counted no further, refused when its turn comes
}

// hold keeps a copy of p until the current answer is finished. Too much, or too
// many requests, close the connection.
func (c *Conn) hold(p []byte) {
	if len(p) == 0 {
		return
	}
	h := c.held
	if h == nil {
		h = &heldInput{account: c.account()}
		c.held = h
	}
	if len(h.bytes)+len(p) > HeldBytes || h.countRequests(c.w.heads, p) > HeldRequests || !h.account.Take(int64(len(p))) {
		c.w.stats.OverLimit++
		c.w.ending = c.peer
		c.w.disconnects.Add("held-input", c.example(""))
		c.abort()
		return
	}
	h.taken += int64(len(p))
	h.bytes = append(h.bytes, p...)
}

// countRequests continues counting request heads with the input p.
func (h *heldInput) countRequests(s *http1.Scratch, p []byte) int {
	for !h.broken {
		n, step, _, err := h.count.Feed(s, p)
		p = p[n:]
		switch {
		case err != nil:
			h.broken = true
		case step == http1.NeedMore:
			return h.heads
		case step == http1.GotHead:
			h.heads++
		}
	}
	return h.heads
}

func (c *Conn) dropHeld() {
	if c.held != nil {
		c.held.account.Give(c.held.taken)
		c.held = nil
	}
}

// resume handles held input once the connection is no longer blocked.
func (c *Conn) resume() {
	if c.busy || c.phase != phaseHTTP || c.blocked() {
		return
	}
	if c.w.serving {
		// Another connection's handler answered this one and is still running.
		// Parsing now would overwrite its head in the shared scratch buffer.
		c.w.loop.Later(c.resume)
		return
	}
	defer c.updateReadPause()
	if c.held == nil {
		c.feedHTTP(nil)
		return
	}
	p := c.held.bytes
	c.dropHeld()
	c.feedHTTP(p)
}
