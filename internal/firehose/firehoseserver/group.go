package firehoseserver

import (
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
)

// writesPerCheck is how many writes a pass makes between clock checks.
const writesPerCheck = 32

// group holds a loop's live consumers that exclude the same kinds. Each batch
// is built once and sent to each member in one write. A pass may span several
// turns of the loop. Owned by the loop.
type group struct {
	f       *feed
	exclude stream.Kinds
	members []member // indexed by c.at

	// pos is the members' next position. During a pass, members[:served] already
	// have the batch [pos, next).
	pos, next stream.Pos
	served    int
	passing   bool
	batch     batch
}

// member is a live consumer. It copies the peer pointer to avoid a cache miss
// per delivery.
type member struct {
	peer *serve.Peer
	c    *consumer
}

// batch is whole frames in the order of their positions.
type batch struct {
	frames [batchFrames]*stream.Frame
	bytes  [][]byte // each frame's bytes, or nil
	joined []byte   // a single frame is not copied, since it may be large
	memory []byte
}

// fetch fills the batch with what follows pos and is not excluded, and returns
// where the batch ends.
func (b *batch) fetch(ring *stream.Ring, pos stream.Pos, exclude stream.Kinds) (next stream.Pos, err error) {
	n, next, err := ring.Fetch(pos, b.frames[:], exclude)
	if err != nil {
		return pos, err
	}
	size := 0
	for i, frame := range b.frames[:n] {
		if i > 0 && size+len(frame.Bytes) > batchBytes {
			next = frame.Pos
			break
		}
		b.bytes = append(b.bytes, frame.Bytes)
		size += len(frame.Bytes)
	}
	switch len(b.bytes) {
	case 0:
	case 1:
		b.joined = b.bytes[0]
	default:
		b.memory = b.memory[:0]
		for _, p := range b.bytes {
			b.memory = append(b.memory, p...)
		}
		b.joined = b.memory
	}
	return next, nil
}

// after returns the position that follows the accepted frames, or next if all
// were accepted.
func (b *batch) after(accepted int, next stream.Pos) stream.Pos {
	if accepted < len(b.bytes) {
		return b.frames[accepted].Pos
	}
	return next
}

// release drops the references to the frames.
func (b *batch) release() {
	clear(b.frames[:])
	clear(b.bytes)
	b.bytes, b.joined = b.bytes[:0], nil
}

// run sends new frames to the members until deadline, and reports whether work
// remains.
func (g *group) run(deadline time.Time) (more bool) {
	for g.passing || g.pos < g.f.ring.Next() {
		if !g.passing && !g.begin() {
			return false
		}
		if !g.serve(deadline) {
			return true
		}
		if !g.f.w.Loop().Now().Before(deadline) {
			return g.pos < g.f.ring.Next()
		}
	}
	return false
}

// begin starts a pass. If the next frame was evicted, all members fall behind
// and get their error individually.
func (g *group) begin() bool {
	next, err := g.batch.fetch(g.f.ring, g.pos, g.exclude)
	if err != nil {
		for len(g.members) > 0 {
			g.fallBehind(g.members[len(g.members)-1].c, g.pos)
		}
		return false
	}
	g.next = next
	g.served = 0
	g.passing = true
	return true
}

// serve continues a pass, and reports whether it is complete.
func (g *group) serve(deadline time.Time) (over bool) {
	b := &g.batch
	for writes := 1; len(b.bytes) > 0 && g.served < len(g.members); writes++ {
		if writes%writesPerCheck == 0 && !g.f.w.Loop().Now().Before(deadline) {
			return false
		}
		m := &g.members[g.served]
		accepted := m.peer.SendFrames(b.joined, b.bytes)
		g.f.deliveries += int64(accepted)
		if accepted == len(b.bytes) && !m.peer.HasUnsent() {
			g.served++
			continue
		}
		g.fallBehind(m.c, b.after(accepted, g.next))
	}
	if len(b.bytes) > 0 && g.served > 0 {
		g.f.w.Set().ObserveDelay(b.frames[0].Age())
	}
	g.pos, g.passing = g.next, false // even if every frame was excluded (F38)
	b.release()
	return true
}

// posOf returns a member's next position.
func (g *group) posOf(c *consumer) stream.Pos {
	if g.passing && c.at < g.served {
		return g.next
	}
	return g.pos
}

// fallBehind moves a member to feed.behind, at pos.
func (g *group) fallBehind(c *consumer, pos stream.Pos) {
	g.take(c)
	g.f.add(c, pos)
}

// accepts reports whether a consumer at pos may join. An empty group moves to
// pos.
func (g *group) accepts(pos stream.Pos) bool {
	if g.passing {
		return pos == g.pos || pos == g.next
	}
	return pos == g.pos || len(g.members) == 0
}

// join adds a consumer whose position the group accepts.
func (g *group) join(c *consumer) {
	if len(g.members) == 0 && !g.passing {
		g.pos = c.pos
	}
	c.group, c.at = g, len(g.members)
	g.members = append(g.members, member{peer: c.peer, c: c})
	if c.pos != g.pos { // it has the batch of this pass
		g.swap(c.at, g.served)
		g.served++
	}
}

// take removes a member.
func (g *group) take(c *consumer) {
	if c.at < g.served {
		g.served--
		g.swap(c.at, g.served)
	}
	last := len(g.members) - 1
	g.swap(c.at, last)
	g.members[last] = member{}
	g.members = g.members[:last]
	c.group, c.at = nil, notBehind
}

func (g *group) swap(i, j int) {
	g.members[i], g.members[j] = g.members[j], g.members[i]
	g.members[i].c.at, g.members[j].c.at = i, j
}
