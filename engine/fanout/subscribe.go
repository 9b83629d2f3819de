package fanout

import "github.com/sluice-relay/sluice/engine/stream"

// Subscribe registers sub, replacing any with the same ID, and replays the past events that
// plan asks for before going live. ack, which may be nil, is sent before any frame of sub and
// after all live events ingested before this call (R329).
//
// Registering and choosing what to replay is one step: entries before the log's current end
// come from the session buffers, and later ones are live (R192).
func (m *Member) Subscribe(sub *Sub, plan Plan, ack []byte) {
	if m.state == stateEnded {
		return
	}
	h := m.set.matcher.activate()
	m.beginChange(h)
	m.drop(sub.ID, h)
	sub.from, sub.until = h, never
	m.subs = append(m.subs, sub)
	m.acknowledge(ack, h)
	if m.state == stateEnded {
		return
	}
	if sub.Cursor != nil {
		sub.Cursor.since = h
		m.openArchive(sub, h)
	} else {
		m.plan(sub, plan)
	}
	if m.finite {
		sub.until = h
	}
	m.set.memory.meter(m)
	m.proceed()
}

// Unsubscribe ends the subscription, and sends ack after its last entry. It
// reports whether the subscription was known; ack is sent in any case (R326).
func (m *Member) Unsubscribe(id string, ack []byte) bool {
	if m.state == stateEnded {
		return false
	}
	h := m.set.log.Next()
	known := m.has(id)
	if known {
		m.beginChange(h)
		m.drop(id, h)
		m.acknowledge(ack, h)
		m.proceed()
		return true
	}
	m.Reply(ack)
	return false
}

// beginChange prepares a change of the member's subscriptions that takes effect at log position
// h. It moves a live or idle member to CatchUp, where it reads the log by itself from the first
// entry that it may still have to be sent.
func (m *Member) beginChange(h stream.Pos) {
	m.since = h
	switch m.state {
	case stateIdle:
		m.cursor = h
	case stateLive:
		from := m.set.matcher.undeliveredFrom(m, h)
		items := m.park()
		m.leaveGroup(nil)
		m.former.parked = items
		m.cursor = from
	}
	m.state, m.selfPaced = stateCatchUp, false
	m.set.catchUp.members.put(m, struct{}{})
}

func (m *Member) has(id string) bool {
	for _, s := range m.subs {
		if s.ID == id && s.until == never && !s.mirrors {
			return true
		}
	}
	return false
}

// drop ends the subscription id at position h. Normally the subscription stays in the list
// until its entries before h are delivered. It is removed at once if the member is replaying,
// has nothing to deliver before h, or already has maxEnding ended subscriptions. It is also
// removed at once if its own replay is unfinished, because a live event would move the peer
// past events that it never saw.
func (m *Member) drop(id string, h stream.Pos) {
	for i, s := range m.subs {
		if s.ID != id || s.until != never || s.mirrors {
			continue
		}
		s.until = h
		replaying := m.replays
		broken := m.dropTasks(s)
		full := m.behind() && len(m.subs)-m.Subs() > maxEnding
		if replaying || broken || full || m.cursor >= h {
			m.subs = append(m.subs[:i:i], m.subs[i+1:]...)
			m.forget(s)
		}
		return
	}
}

// dropTasks drops what is left of the replay of s and reports whether there was
// anything.
func (m *Member) dropTasks(s *Sub) bool {
	broken := false
	for at := &m.tasks; *at != nil; {
		if (*at).sub == s {
			*at, broken = (*at).next, true
		} else {
			at = &(*at).next
		}
	}
	m.replays = m.replays && m.tasks != nil
	return broken
}

// forget drops the positions and the parked item of a subscription that has ended.
func (m *Member) forget(s *Sub) {
	m.set.matcher.unindex(m.former.unpark(s))
	for k := range m.base {
		if k.sub == s {
			delete(m.base, k)
		}
	}
}

// current reports whether s has not been ended by its peer.
func (m *Member) current(s *Sub) bool { return s.until == never || m.finite }
