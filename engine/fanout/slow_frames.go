package fanout

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// A generation of oldFrames ends once it has oldFramesBytes, or after oldFramesTime.
	oldFramesBytes = 2 << 20
	oldFramesTime  = time.Second
	// oldFrameOverheadBytes estimates the memory of a frame's place in a map.
	oldFrameOverheadBytes = 64
)

// oldFrames caches the small frames of queued entries that have left the log, and so no longer
// cache their own. Without it, each lagging member would build each of them again, and once more
// whenever its socket declines a part of a piece. Owned by the loop.
//
// Queueing the frames themselves would need no cache. But a queued entry is shared with all its
// forms and with the replay buffers, whereas each frame takes memory that no budget bounds.
type oldFrames struct {
	lp           *loop.Loop
	log          *stream.Log
	newer, older map[frameKey][]byte
	newerBytes   int
	timer        loop.Timer // scheduled while there are frames
}

func (c *oldFrames) init(lp *loop.Loop, log *stream.Log) {
	c.lp, c.log = lp, log
	c.timer.Fire = c.endGeneration
}

// frame is Sub.frame for a queued record.
func (c *oldFrames) frame(s *Sub, r *Record) []byte {
	_, form := s.framing(r.trailer)
	_, isStandIn := r.entry.Event.(oneForm)
	if form == 0 || isStandIn || r.isLarge() || r.entry.Pos() >= c.log.Oldest() {
		return s.frame(r)
	}
	key := frameKeyOf(s, r)
	if frame, ok := c.newer[key]; ok {
		return frame
	}
	if frame, ok := c.older[key]; ok {
		return frame
	}
	if c.newerBytes >= oldFramesBytes {
		c.endGeneration()
	}
	if c.newer == nil {
		c.newer = map[frameKey][]byte{}
		c.lp.Schedule(&c.timer, c.lp.Now().Add(oldFramesTime))
	}
	frame := s.frame(r)
	c.newer[key] = frame
	c.newerBytes += cap(frame) + oldFrameOverheadBytes
	return frame
}

func (c *oldFrames) endGeneration() {
	c.older = c.newer
	c.newer = nil
	c.newerBytes = 0
	if c.older != nil {
		c.lp.Schedule(&c.timer, c.lp.Now().Add(oldFramesTime))
	}
}
