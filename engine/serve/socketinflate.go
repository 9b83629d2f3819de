package serve

import (
	"cmp"
	"sync"

	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/codec/wsframe"
)

// lastShares bounds how many times inflateShare is spent on the remaining input of a
// connection that has ended. That work cannot be spread over later turns, so it blocks
// the loop.
const lastShares = 64

// inflation is a compressed message that is being inflated. The input behind it
// waits as the socket's backlog (R703).
type inflation struct {
	deflate.Inflater
	wireBytes int
}

var inflations = sync.Pool{New: func() any { return new(inflation) }}

func (z *inflation) free() {
	z.Stop()
	inflations.Put(z)
}

func (s *socket) inflating() bool { return s.input != nil && s.input.inflation != nil }

// startInflating takes a compressed message. inflate must follow while its
// payload is valid.
func (s *socket) startInflating(msg wsframe.Message) {
	z := inflations.Get().(*inflation)
	z.Start(msg, cmp.Or(max(s.limit, 0), wsframe.DefaultLimit))
	z.wireBytes = len(msg.Payload)
	if s.input == nil {
		s.input = new(unread)
	}
	s.input.inflation = z
}

// inflate continues the socket's compressed message within share, counted like
// inflateShare, and delivers it when it is complete. It returns the unused share.
func (c *Conn) inflate(share int) int {
	input := c.socket.input
	z := input.inflation
	wanted := c.receiver() != nil
	for wanted && !z.Done() {
		if share <= 0 {
			z.Keep()
			return 0
		}
		in, out := z.Step()
		share -= 1 + in*inflateInCost + out
	}
	input.inflation = nil
	defer z.free()
	if !wanted { // closing: only the peer's Close matters
		return share
	}
	msg, err := z.Message()
	if err != nil {
		c.failSocket(err)
		return 0
	}
	c.w.stats.SavedReceivedBytes += int64(max(len(msg.Payload)-z.wireBytes, 0))
	c.onMessage(msg)
	return share
}
