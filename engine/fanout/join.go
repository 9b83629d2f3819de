package fanout

import "slices"

// join adds m, whose cursor must equal the set's, to a group of its subscriptions.
// Equal groups form a ring in which those with room come first.
func (s *Set) join(m *Member) {
	s.key = appendGroupKey(s.key[:0], m)
	g := s.groups[string(s.key)]
	if g == nil || !g.hasRoom() {
		g = s.newGroup(m)
	}
	for i, sub := range m.subs { // share equal selectors
		sub.Selector = g.subs[i].Selector
	}
	m.group = g
	m.place = int32(len(g.members))
	m.start = s.cursor
	m.former = nil
	m.forgetPlace()
	g.members = append(g.members, m)
	if !g.hasRoom() {
		s.groups[g.key] = g.next
	}
}

// newGroup adds an empty group for the subscriptions of m, whose key is s.key.
func (s *Set) newGroup(m *Member) *Group {
	g := &Group{key: string(s.key), coding: m.coding(), subs: slices.Clone(m.subs)}
	for i, sub := range g.subs {
		g.track = g.track || sub.Track
		g.trailer = g.trailer || (sub.Cursor != nil && sub.Cursor.Trailer != 0)
		g.delays = g.delays || sub.DelayMillis > 0
		g.indexed = append(g.indexed, s.index.Add(groupSub{g, uint16(i)}, sub.Selector.Candidates()))
		s.announce(g.indexed[i], true)
	}
	s.groupCount++
	s.countDelays(g, 1)
	s.linkFirst(g)
	return g
}

func (g *Group) hasRoom() bool { return !g.delays || len(g.members)-g.holes < delayedMembers }

func (s *Set) leave(m *Member) {
	g := m.group
	if !g.hasRoom() {
		s.unlink(g)
		s.linkFirst(g)
	}
	g.leave(m)
	if g.empty() && g.sealed == nil {
		s.dropGroup(g)
	}
}

// dropGroup removes an empty group that has no sealed batch.
func (s *Set) dropGroup(g *Group) {
	if p := g.open; p != nil {
		s.closeOpen(p)
		s.retire(p)
	}
	s.groupCount--
	s.countDelays(g, -1)
	s.unlink(g)
	for _, it := range g.indexed {
		s.index.Remove(it)
		s.announce(it, false)
	}
}

func (s *Set) linkFirst(g *Group) {
	g.prev, g.next = g, g
	if first := s.groups[g.key]; first != nil {
		g.prev, g.next = first.prev, first
		g.prev.next, first.prev = g, g
	}
	s.groups[g.key] = g
}

func (s *Set) unlink(g *Group) {
	g.prev.next, g.next.prev = g.next, g.prev
	if g.next == g {
		delete(s.groups, g.key)
	} else if s.groups[g.key] == g {
		s.groups[g.key] = g.next
	}
}

func (s *Set) allGroups() (all []*Group) {
	for _, first := range s.groups {
		all = append(all, first)
		for g := first.next; g != first; g = g.next {
			all = append(all, g)
		}
	}
	return all
}
