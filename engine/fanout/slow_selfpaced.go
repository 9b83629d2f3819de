package fanout

import (
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// pace takes a live member whose queue is full out of its group. Once the queue
// is sent, it reads the log at its own pace, beginning with the entry of rest[0].
// rest are the records of a batch that it did not queue.
func (m *Member) switchToLog(rest []Record) {
	m.notePlace(rest[0].entry, true)
	m.leaveGroup(rest)
	m.cursor = rest[0].entry.Pos()
	m.state, m.selfPaced = stateCatchUp, true
	m.set.catchUp.members.put(m, struct{}{})
	if m.set.slow.stalled(m) {
		m.set.catchUp.skipSoon(m)
	}
}

// lookahead records that the entries [from, to) hold count frames for a paced
// member, all droppable.
type lookahead struct {
	from, to stream.Pos
	count    int64
}

// lookAhead counts the droppable entries ahead of a paced member whose cursor has
// not moved since the last round of skimming. A flood can turn the log over in
// less than StallAfter; if the member then proves stalled, they count as shed and
// it keeps its connection. It returns false when the deadline came first.
func (m *Member) lookAhead(deadline time.Time) (done bool) {
	s := m.set
	p := s.slow.watched.get(m)
	defer func() { s.slow.watched.put(m, p) }()
	a := &p.ahead
	if a.from != m.cursor {
		*a = lookahead{from: m.cursor, to: m.cursor}
		return true
	}
	k := s.catchUp.seeker.begin(false, m.subs...)
	for a.to < s.matcher.cursor {
		if k.late(deadline) {
			return false
		}
		e, err := s.log.At(a.to)
		if err != nil {
			return true
		}
		before := a.count
		for _, sub := range m.subs {
			if sub.mirrors || !sub.Selector.Match(e.Event) {
				continue
			}
			if !e.Droppable {
				return true
			}
			a.count++
		}
		a.to = k.after(a.to, s.matcher.cursor, a.count > before)
	}
	return true
}

// queueStalled applies the limits of a live member to a paced one that has
// stalled: of what it is owed beyond SoftBytes, droppable entries are shed and
// the others queued, up to HardBytes. It returns false when the deadline came
// first.
func (m *Member) queueStalled(deadline time.Time) bool {
	s := m.set
	if m.lag == nil {
		m.lag = s.slow.newLag()
	}
	if a := s.slow.watched.get(m).ahead; a.from == m.cursor {
		m.cursor = a.to
		m.countShed(a.count)
	}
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
		selected := false
		for i, sub := range m.subs {
			if sub.mirrors || !sub.Selector.Match(e.Event) {
				continue
			}
			selected = true
			if !m.queueEntry(e, i) {
				s.disconnect(m, DisconnectHardLimit)
				return true
			}
		}
		m.cursor = k.after(m.cursor, s.matcher.cursor, selected)
	}
	return true
}

// queueEntry queues or sheds e for subscription i. It returns false when the
// member is over HardBytes with nothing left to shed.
func (m *Member) queueEntry(e *stream.Entry, i int) bool {
	lim := &m.set.limits
	if m.QueuedBytes() > lim.HardBytes {
		m.shedQueue()
	}
	switch q := m.QueuedBytes(); {
	case q > lim.HardBytes:
		return false
	case q > lim.SoftBytes && e.Droppable:
		m.countShed(1)
	default:
		r := m.ownRecord(e, m.subs[i], len(e.Frame(m.subs[i].Form)))
		r.sub = uint16(i)
		m.lag.queue.push([]Record{r}, int64(r.size), nil)
	}
	return true
}

// shedQueue sheds the droppable records beyond SoftBytes, which were queued
// before the member was known to have stalled.
func (m *Member) shedQueue() {
	var kept []Record
	var bytes int64
	room := m.set.limits.SoftBytes - m.out.UnsentBytes()
	before := make(map[memberPosKey]position) // a run of shed records
	m.lag.queue.each(func(r *Record) {
		k, own := m.ownKey(r), *r
		own.own, own.prev = k.sub, m.ownPrev(r)
		shed := bytes > room && r.entry.Droppable
		if k.sub.Track && r.entry.Sequenced {
			if p, ok := before[k]; ok {
				own.prev = p
				delete(before, k)
			}
			if shed {
				before[k] = own.prev
			}
		}
		if shed {
			m.countShed(1)
			return
		}
		kept = append(kept, own)
		bytes += int64(r.size)
	})
	for k, p := range before {
		m.base.swap(k, p)
	}
	m.lag.queue.clear()
	if len(kept) > 0 {
		m.lag.queue.push(kept, bytes, nil)
	}
}
