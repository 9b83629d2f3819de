package fanout

import "github.com/sluice-relay/sluice/engine/stream"

// A member has one queue, so on a slow link a change of its mirror would wait behind all
// the events before it. Instead, a mirror goes ahead of such a backlog: it takes nothing more
// from the group, reads the log with its own cursor, and sends a page before each batch of
// events. A mirror that loads its snapshot takes the same turns.
//
//	log:     e1 e2 e3 e4 e5 e6 R1 e7 R2
//	socket:  e1 e2 | R1 R2 | e3 e4 | e5 e6 | e7
//
// Events keep their order, and so do the mirror's frames. The member keeps its group and its
// list of subscriptions, on which shedding and pacing rely. Once it is up to date, the mirror
// follows the log again, without a new snapshot.

// eventsPileUp counts the events of b, which a lagging member is about to queue, and reports
// whether those of this lag exceed one batch. Until then the member can share the batches of
// its group, as thousands do after a burst of changes.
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

// goAhead makes a mirror that follows read the log by itself. It begins with the first of
// its queued entries, which it drops, or else at next.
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

// passCatchUp is called when a step of catching up has filled the socket. The mirror's next
// page goes behind that step, and ahead of the others.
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

// restoreMirror takes back a mirror that is ahead or has lapsed, when no events wait any more.
// The first goes on from its cursor. The second gets a new snapshot in place of what it has missed.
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
