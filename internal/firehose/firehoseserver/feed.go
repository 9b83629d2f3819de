package firehoseserver

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// batchFrames and batchBytes limit one write to a socket, and so the batch
	// that a pass builds for a group.
	batchFrames = 64
	batchBytes  = 128 << 10

	// sweepInterval is the time between sweeps when more than sweepAlways
	// consumers are behind.
	sweepInterval = 20 * time.Millisecond
	sweepAlways   = 64
)

// feed moves frames from the ring to one loop's consumers. Live consumers are
// served in groups. One that is behind or replaying reads the ring individually
// whenever its socket drains. It implements loop.Drainer. Owned by the loop.
type feed struct {
	w    *serve.Worker
	ring *stream.Ring
	pin  *stream.Pin

	// groups holds the live consumers by excluded kinds, in at most 16 groups.
	groups map[stream.Kinds]*group
	// behind holds the other consumers, indexed by c.at. lowest is a lower bound
	// on the positions that they need, and is exact after a sweep.
	behind []*consumer
	lowest stream.Pos
	swept  time.Time
	// ready lists those whose sockets have room; spare is its second buffer.
	ready, spare []*consumer

	batch batch // for the consumer being served

	deliveries int64

	// Atomic. hasBehind is len(behind) > 0, for Surface.Tick.
	hasBehind atomic.Bool
}

func newFeed(w *serve.Worker, ring *stream.Ring) *feed {
	f := &feed{w: w, ring: ring, pin: ring.Pin(), groups: map[stream.Kinds]*group{}}
	w.Loop().AddDrainer(f)
	return f
}

// Drain implements loop.Drainer.
func (f *feed) Drain(deadline time.Time) (more bool) {
	for exclude, g := range f.groups {
		more = g.run(deadline) || more
		if len(g.members) == 0 && !g.passing {
			delete(f.groups, exclude)
		}
	}
	more = f.serveReady(deadline) || more
	f.sweep()
	f.setPin()
	return more
}

// add registers a consumer whose next frame is at pos.
func (f *feed) add(c *consumer, pos stream.Pos) {
	c.pos, c.at = pos, len(f.behind)
	if len(f.behind) == 0 || pos < f.lowest {
		f.lowest = pos
	}
	f.behind = append(f.behind, c)
	f.hasBehind.Store(true)
	c.peer.NotifyDrained()
}

// take removes a consumer from f.behind.
func (f *feed) take(c *consumer) {
	last := len(f.behind) - 1
	f.behind[c.at] = f.behind[last]
	f.behind[c.at].at = c.at
	f.behind[last] = nil
	f.behind = f.behind[:last]
	f.hasBehind.Store(last > 0)
	c.at = notBehind
}

// remove unregisters a consumer and wakes the loop, so that its frames are
// unpinned promptly (F33).
func (f *feed) remove(c *consumer) {
	switch {
	case c.group != nil:
		c.group.take(c)
	case c.at != notBehind:
		f.take(c)
	default:
		return
	}
	f.w.Loop().Wake()
}

func (c *consumer) isBehind() bool { return c.group == nil && c.at != notBehind }

// wake schedules a consumer whose socket has room.
func (f *feed) wake(c *consumer) {
	if !c.isBehind() || c.ready {
		return
	}
	c.ready = true
	f.ready = append(f.ready, c)
	f.w.Loop().Wake()
}

// serveReady sends one batch to each ready consumer, and reports whether any
// has room for more.
func (f *feed) serveReady(deadline time.Time) (more bool) {
	now := f.ready
	f.ready = f.spare[:0]
	for i, c := range now {
		if i > 0 && !f.w.Loop().Now().Before(deadline) {
			f.ready = append(f.ready, now[i:]...)
			break
		}
		c.ready = false
		if c.isBehind() {
			f.catchUp(c)
		}
	}
	clear(now)
	f.spare = now
	return len(f.ready) > 0
}

// catchUp sends a consumer its next batch, or makes it live once it reaches its
// group. A leaving consumer never goes live, because nothing would then
// disconnect it (F48).
func (f *feed) catchUp(c *consumer) {
	switch {
	case c.leaving && c.pos == f.ring.Next():
		c.peer.EndStream()
		return
	case !c.leaving && f.goLive(c):
		return
	}
	next, err := f.batch.fetch(f.ring, c.pos, c.exclude)
	if err != nil {
		c.tooSlow()
		return
	}
	accepted := c.peer.SendFrames(f.batch.joined, f.batch.bytes)
	f.deliveries += int64(accepted)
	c.pos = f.batch.after(accepted, next)
	f.batch.release()
	c.peer.NotifyDrained() // fires at once if the socket is drained
}

// goLive adds a consumer to its group if it has reached the group's position.
func (f *feed) goLive(c *consumer) bool {
	g := f.groups[c.exclude]
	if g == nil {
		if c.pos < f.ring.Next() {
			return false
		}
		g = &group{f: f, exclude: c.exclude}
		f.groups[c.exclude] = g
	}
	if !g.accepts(c.pos) {
		return false
	}
	f.take(c)
	g.join(c)
	return true
}

// leave disconnects a consumer, without a close frame, once it has caught up
// (F48).
func (f *feed) leave(c *consumer) {
	c.leaving = true
	if g := c.group; g != nil {
		g.fallBehind(c, g.posOf(c))
	}
}

// drop disconnects every consumer.
func (f *feed) drop() {
	for _, g := range f.groups {
		for i := len(g.members) - 1; i >= 0; i-- {
			g.members[i].peer.CloseNow()
		}
	}
	for i := len(f.behind) - 1; i >= 0; i-- {
		f.behind[i].peer.CloseNow()
	}
}

// sweep checks the consumers that are behind. It ends those whose next frame
// was evicted (F32) and moves the others past excluded frames (F38). A late
// sweep only retains frames longer (F31).
func (f *feed) sweep() {
	if len(f.behind) == 0 {
		return
	}
	if now := f.w.Loop().Now(); len(f.behind) <= sweepAlways || now.Sub(f.swept) >= sweepInterval {
		f.swept = now
	} else {
		return
	}
	oldest := f.ring.Oldest()
	lowest := f.ring.Next()
	for i := len(f.behind) - 1; i >= 0; i-- {
		c := f.behind[i]
		if c.exclude != 0 || c.pos < oldest {
			pos, err := f.ring.Seek(c.pos, c.exclude)
			if err != nil {
				c.tooSlow()
				continue
			}
			c.pos = max(c.pos, pos)
		}
		lowest = min(lowest, c.pos)
	}
	f.lowest = lowest
}

// setPin tells the ring the lowest position that the loop's consumers need.
func (f *feed) setPin() {
	lowest := stream.Pos(math.MaxUint64)
	if len(f.behind) > 0 {
		lowest = f.lowest
	}
	for _, g := range f.groups {
		if len(g.members) > 0 {
			lowest = min(lowest, g.pos)
		}
	}
	f.pin.SetMin(lowest)
}
