package fanout

import "github.com/sluice-relay/sluice/engine/stream"

// A member has one queue, so on a slow link a mirror's update (R below) would wait behind all
// the events (e) before it. Instead, a mirror goes ahead of such a backlog: it takes nothing
// more from the group, reads the log with its own cursor, and sends a page before each batch of
// events. A mirror that loads its snapshot alternates with events in the same way.
//
//	log:     e1 e2 e3 e4 e5 e6 R1 e7 R2
//	socket:  e1 e2 | R1 R2 | e3 e4 | e5 e6 | e7
//
// Events keep their order, and so do the mirror's frames. The member keeps its group and its
// list of subscriptions, because its queued records refer to that list by index. Once the
// member is up to date, the mirror becomes an ordinary subscription again, without a new
// snapshot.

// eventsPileUp adds the events of b, which a lagging member is about to queue, to the count for
// its current backlog. It reports whether they now exceed LagBytes. Only then do the updates of
// the member's mirror overtake the events, because sharing the group's batches is cheaper when
// thousands of members lag briefly after a burst of changes.
func (m *Member) eventsPileUp(b *Batch) bool {
	if len(m.subs) == 1 {
		return false
	}
	for i := range b.recs {
		if r := &b.recs[i]; !m.subs[r.sub].mirrors {
			m.lag.eventBytes += int64(r.size)
		}
	}
	return m.lag.eventBytes > int64(m.set.limits.LagBytes)
}

// goAhead makes the member's mirror stop taking entries from the group, and read the log by
// itself, so that its updates overtake the queued events. The mirror's queued entries are
// dropped, and it starts reading at the first of them, or at next if none was queued.
func (m *Member) goAhead(next stream.Pos) {
	if m.lag != nil {
		m.lag.eventBytes = 0
		m.lag.queue.each(func(r *Record) {
			if m.mirrored(*r) {
				next = min(next, r.entry.Pos())
			}
		})
	}
	mi := m.set.snapshots.mirrors[m]
	mi.Next = max(next, mi.sub.from)
	mi.sub.from = never
	m.mirror = mirrorAhead
	m.dropMirrored()
}

// passCatchUp is called when a step of catching up has filled the socket. It queues the next
// page of the member's mirror, if it has one, right behind that step, so that the mirror need
// not wait for the rest of the backlog.
func (m *Member) passCatchUp() {
	if m.mirror == mirrorFollows && len(m.subs) > 1 {
		m.goAhead(m.cursor)
	}
	m.giveMirrorTurn()
}

// giveMirrorTurn lets a mirror that reads by itself take one step, although events wait.
func (m *Member) giveMirrorTurn() {
	if m.mirror == mirrorAhead || m.hasToLoad() {
		defer m.set.catchUp.seeker.reset()
		m.stepMirror(m.set.snapshots.mirrors[m])
	}
}

// restoreMirror returns the member's mirror to normal delivery, once no events are waiting. A
// mirror that was reading the log by itself to overtake them (mirrorAhead) continues from its
// own cursor. One whose updates were dropped (mirrorStale) gets a new snapshot in their place.
func (m *Member) restoreMirror() {
	if m.mirror == mirrorStale {
		m.renewMirror()
		return
	}
	mi := m.set.snapshots.mirrors[m]
	m.StopMirror(nil)
	m.set.snapshots.setMirror(m, mi, mirrorLoads)
	m.proceed()
}
