package fanout

import (
	"time"
	"unique"

	"github.com/sluice-relay/sluice/engine/stream"
)

// switchToLog takes a live member whose queue is full out of its group, and makes it
// self-paced. Once its queue is sent, it reads the log by itself as fast as its socket allows,
// so its backlog needs no further memory. rest holds the records of the current batch that it
// did not queue, and it resumes at the first of them.
func (m *Member) switchToLog(rest []Record) {
	m.notePlace(rest[0].entry, true)
	key := unique.Make(m.group.key)
	m.leaveGroup(rest)
	m.former.key = key
	m.cursor = rest[0].entry.Pos()
	m.state, m.selfPaced = stateCatchUp, true
	m.set.catchUp.members.put(m, struct{}{})
	if m.set.slow.stalled(m) {
		m.set.catchUp.skipSoon(m)
	}
}

// lookAhead counts the droppable entries ahead of a self-paced member (one that reads the log
// by itself) whose cursor has not moved since the previous call. It stops at the first selected
// entry that is not droppable. A burst can replace the whole log in less than StallAfter,
// before the member is known to be stalled. If it then proves to be, the counted entries are
// reported as shed, and it keeps its connection although the log has discarded them. lookAhead
// returns false if the deadline came first.
func (m *Member) lookAhead(deadline time.Time) (done bool) {
	s := m.set
	p := s.slow.watched.get(m)
	defer func() { s.slow.watched.put(m, p) }()
	a := &p.ahead
	if a.from != m.cursor {
		*a = stretch{from: m.cursor, to: m.cursor}
		return true
	}
	k := s.catchUp.seeker.begin(false, m.subs...)
	for a.to < s.matcher.cursor {
		if k.late(deadline) {
			return false
		}
		next := m.stretchFrom(a.to, k)
		if next.to == a.to {
			break
		}
		a.to = next.to
		a.count += next.count
	}
	return true
}

// The stalled members of a Set share a budget for the records that queueStalled makes, each of
// which is a run of its own and takes about 100 bytes.
const (
	stalledRuns    = 1 << 17
	minStalledRuns = 256 // for each member, however many have stalled
)

// shareOf returns a stalled member's share of stalledRuns. They are first divided among the
// accounts, so that one account's crowd does not use up the room of another's few members.
func (sl *slowConsumers) shareOf(m *Member) int {
	parts := len(sl.stalls) * sl.stalls[m.account()]
	return max(stalledRuns/max(parts, 1), minStalledRuns)
}

// queuedCopies returns how many records of queueStalled are still queued.
func (l *lag) queuedCopies() int { return min(l.copies, len(l.queue.runs)-l.queue.head) }

// queueStalled saves a member that has stalled from being overtaken by the log. It moves it to the
// matcher's cursor. Beyond SoftBytes, the droppable entries on the way are shed (dropped). The
// others are queued, and a member that is over HardBytes even after shedQueue is disconnected. One
// that has used its share of memory, or would need more for shedQueue, stops at the next entry
// that it must get, and stays as long as the log holds that. queueStalled returns false if the
// deadline came first.
func (m *Member) queueStalled(deadline time.Time) bool {
	s := m.set
	if m.lag == nil {
		m.lag = s.slow.newLag()
	}
	if a := s.slow.watched.get(m).ahead; a.from == m.cursor {
		m.shedStretch(a)
	}
	share := s.slow.shareOf(m)
	isFull := false // the queue is over HardBytes, and cannot be shed
	k := s.catchUp.seeker.begin(false, m.subs...)
	for m.cursor < s.matcher.cursor {
		if k.late(deadline) {
			return false
		}
		e, err := s.log.At(m.cursor)
		if err != nil {
			s.disconnect(m, DisconnectOverrun)
			return true
		}
		frames := m.framesOf(e)
		if frames == 0 {
			m.cursor = k.after(m.cursor, s.matcher.cursor, false)
			continue
		}
		if !isFull && m.QueuedBytes() > s.limits.HardBytes {
			isFull = !m.shedQueue(share)
			if !isFull && m.QueuedBytes() > s.limits.HardBytes {
				s.disconnect(m, DisconnectHardLimit)
				return true
			}
		}
		switch {
		case e.Droppable && m.mustShed(share):
			m.shedStretch(m.stretchFrom(m.cursor, k))
		case isFull || m.lag.queuedCopies() >= share:
			return true
		default:
			m.queueEntry(e, share)
			m.cursor = k.after(m.cursor, s.matcher.cursor, true)
		}
	}
	return true
}

// mustShed reports whether a stalled member has no room for a droppable entry. Those leave half of
// its share to the others.
func (m *Member) mustShed(share int) bool {
	return m.QueuedBytes() > m.set.limits.SoftBytes || m.lag.queuedCopies() >= share/2
}

// shedStretch sheds a stretch that begins at the member's cursor.
func (m *Member) shedStretch(a stretch) {
	m.cursor = a.to
	m.countShed(a.count)
}

// queueEntry queues or sheds e for each subscription that selects it.
func (m *Member) queueEntry(e *stream.Entry, share int) {
	for i, sub := range m.subs {
		if !sub.selectsEvent(e) {
			continue
		}
		if e.Droppable && m.mustShed(share) {
			m.countShed(1)
			continue
		}
		r := m.ownRecord(e, sub, len(e.Frame(nil, sub.Form)))
		r.sub = uint16(i)
		r = m.set.slow.standIns.forQueue(sub, r)
		m.lag.copies = m.lag.queuedCopies() + 1
		m.lag.queue.push([]Record{r}, int64(r.size), nil)
	}
}

// shedQueue sheds the droppable records beyond SoftBytes, which were queued before the member was
// known to have stalled. The records within SoftBytes stay shared with its former group, but those
// that are kept beyond it have to be copied. If they are more than share, shedQueue changes
// nothing, and returns false.
func (m *Member) shedQueue(share int) bool {
	q := &m.lag.queue
	next := q.prefix(m.set.limits.SoftBytes - m.out.UnsentBytes())
	var kept []Record
	before := make(map[memberPosKey]position) // a run of shed records
	for r := range q.after(next.count) {
		k, own := m.ownKey(r), *r
		own.own, own.prev = k.sub, m.ownPrev(r)
		if k.sub.Track && r.entry.Sequenced {
			if p, ok := before[k]; ok {
				own.prev = p
				delete(before, k)
			}
			if r.entry.Droppable {
				before[k] = own.prev
			}
		}
		if r.entry.Droppable {
			continue
		}
		if len(kept) == share {
			return false
		}
		kept = append(kept, own)
	}
	if len(kept) > 0 {
		next.push(kept, int64(sizeOf(kept)), nil)
	}
	for k, p := range before {
		m.base.swap(k, p)
	}
	m.countShed(int64(q.count - next.count))
	*q = next
	return true
}
