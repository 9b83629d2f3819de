package fanout

import (
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

// reply is a frame that has to follow the entries before barrier.
type reply struct {
	barrier stream.Pos
	frame   []byte
}

// replyQueue is the replies that wait, in order. The nil queue is empty.
type replyQueue struct {
	list  []reply
	bytes int64
}

func (q *replyQueue) count() int {
	if q == nil {
		return 0
	}
	return len(q.list)
}

// acknowledge sends or queues the reply to a subscription change made at h.
func (m *Member) acknowledge(frame []byte, h stream.Pos) {
	switch {
	case len(frame) == 0:
	case m.isOverLimit():
		m.set.disconnect(m, DisconnectHardLimit)
	case m.replies.count() == 0 && (m.replays || (m.cursor >= h && m.records() == 0)):
		m.out.sendOrdered(frame)
	default:
		m.await(h, frame)
	}
	m.limitReplies()
}

// await queues a reply until everything before h was delivered.
func (m *Member) await(h stream.Pos, frame []byte) {
	if m.replies == nil {
		m.replies = new(replyQueue)
	}
	m.replies.list = append(m.replies.list, reply{h, frame})
	m.replies.bytes += int64(len(frame))
}

// maxReplies bounds the replies that wait for a batch, which takes milliseconds.
const maxReplies = 1 << 14

// isOverLimit reports whether the member must be disconnected for having more than HardBytes
// unsent, or maxReplies replies waiting. Replies are never dropped, so this is what stops a
// peer that sends requests and never reads (R422). If StallAfter is set, events alone may fill
// the queue of a slow consumer up to HardBytes, so other frames are allowed SoftBytes on top.
func (m *Member) isOverLimit() bool {
	lim := &m.set.limits
	q := m.QueuedBytes()
	over := q > lim.HardBytes && (lim.StallAfter == 0 || q-m.eventBytes() > min(lim.SoftBytes, lim.HardBytes))
	return m.state != stateEnded && (over || m.replies.count() >= maxReplies)
}

// Reply sends a frame that answers a request that was just processed. The frame follows every
// entry that was ingested before the call, unless the member is replaying, lagging or
// self-paced (reading the log by itself because its queue was full), in which case it may
// overtake them (R329). frame is shared from now on.
func (m *Member) Reply(frame []byte) {
	h := m.set.log.Next()
	switch {
	case m.isOverLimit():
		m.set.disconnect(m, DisconnectHardLimit)
	case m.replies.count() > 0: // replies keep their own order
		m.await(h, frame)
	case m.state == stateIdle || m.state == stateEnded:
		m.out.sendOrdered(frame)
	case m.replays || m.selfPaced || m.behind():
		m.out.sendReply(frame)
	case m.state == stateLive && m.set.matcher.undeliveredFrom(m, h) >= h,
		m.state == stateCatchUp && m.cursor >= h:
		m.out.sendOrdered(frame)
	default:
		m.await(h, frame)
		m.proceed()
	}
	m.limitReplies()
}

// answer sends those replies of a live member whose preceding entries have been delivered, and
// completes a pending Finish once the entries before it have been delivered. If such entries
// are waiting for the subscription's delay, it sends them now.
func (m *Member) answer() {
	for m.state == stateLive && m.barrier() != never {
		served := m.set.matcher.servedUpTo(m)
		m.sendReplies(served)
		switch next := m.barrier(); {
		case next == never:
		case m.finishing() && served >= m.finishAt:
			m.finished()
		case next > m.set.matcher.cursor:
			m.set.catchUp.waitForMatcher(m)
			return
		case m.held():
			m.sendHeld()
		default:
			m.answers = true
			return
		}
	}
}

// barrier returns the first position that a reply or Finish waits for, or never.
func (m *Member) barrier() stream.Pos {
	p := never
	if m.replies.count() > 0 {
		p = m.replies.list[0].barrier
	}
	if m.finishing() {
		p = min(p, m.finishAt)
	}
	return p
}

// Urgent sends a frame at the next frame boundary. frame is shared from now on. It returns
// false if the connection has failed, or if the member has too much unsent, which disconnects
// it.
func (m *Member) Urgent(frame []byte) bool {
	if m.isOverLimit() {
		m.set.disconnect(m, DisconnectHardLimit)
		return false
	}
	if m.out.dead {
		return false
	}
	m.out.SendUrgent(frame)
	m.set.memory.meterReplies(m)
	return true
}

// sendReplies sends the replies whose barrier is at or before log position p. A reply's barrier
// is where the log ended when its request came, and the reply must follow the entries before
// it. Small replies share a write, so that thousands of them do not hold up the loop.
func (m *Member) sendReplies(p stream.Pos) {
	due := func() bool { return m.replies.count() > 0 && m.replies.list[0].barrier <= p }
	for due() {
		frames := slices.Clip(m.popReply()) // shared: append must copy
		for due() && len(frames)+len(m.replies.list[0].frame) <= ownBytes {
			frames = append(frames, m.popReply()...)
		}
		m.out.sendOrdered(frames)
	}
}

func (m *Member) popReply() []byte {
	q := m.replies
	frame := q.list[0].frame
	q.list[0] = reply{}
	q.bytes -= int64(len(frame))
	if q.list = q.list[1:]; len(q.list) == 0 {
		m.replies = nil
	}
	return frame
}

// held reports whether everything that a live member has yet to receive is in a batch that
// waits for its delay.
func (m *Member) held() bool {
	sealed, _ := m.unserved()
	return len(sealed) == 0 && m.group.open != nil && m.group.open.rank == rankHeld
}

// sendHeld sends one member the events that its group is delaying, so that a reply can follow
// them. The group's other members keep waiting.
func (m *Member) sendHeld() {
	g := m.group
	defer m.set.endOnPanic(g)
	_, open := m.unserved()
	recs := slices.DeleteFunc(slices.Clone(open), withdrawn)
	if r, ok := g.trailerOf(recs); ok {
		recs = append(recs, r)
	}
	m.cursor = m.set.matcher.cursor
	m.set.deliverAlone(m, recs)
}
