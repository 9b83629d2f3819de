package fanout

import "slices"

// addMember puts m into a group with the same subscriptions, and reports whether it had to
// create one. Groups with equal keys form a circular list in which those with room come first,
// so only the first one has to be tried.
func (mt *matcher) addMember(m *Member) (created bool) {
	mt.key = appendGroupKey(mt.key[:0], m)
	g := mt.groups[string(mt.key)]
	if g == nil || !g.hasRoom() {
		g = mt.newGroup(m)
		created = true
	}
	for i, sub := range m.subs { // share equal selectors
		sub.Selector = g.subs[i].Selector
	}
	m.group = g
	m.place = int32(len(g.members))
	m.start = mt.cursor
	m.former = nil
	m.forgetPlace()
	g.members = append(g.members, m)
	if !g.hasRoom() {
		mt.groups[g.key] = g.next
	}
	return created
}

// newGroup adds an empty group for the subscriptions of m, whose key is s.key.
func (mt *matcher) newGroup(m *Member) *Group {
	g := &Group{key: string(mt.key), coding: m.coding(), subs: slices.Clone(m.subs)}
	for i, sub := range g.subs {
		g.track = g.track || sub.Track
		g.trailer = g.trailer || (sub.Cursor != nil && sub.Cursor.Trailer != 0)
		g.delays = g.delays || sub.DelayMillis > 0
		g.indexed = append(g.indexed, mt.index.Add(groupSub{g, uint16(i)}, sub.Selector.Candidates()))
		mt.announce(g.indexed[i], true)
	}
	mt.groupCount++
	mt.linkFirst(g)
	return g
}

func (g *Group) hasRoom() bool { return !g.delays || len(g.members)-g.holes < delayedMembers }

// join makes m a live member. Its cursor must equal the matcher's.
func (s *Set) join(m *Member) {
	if s.matcher.addMember(m) {
		s.scheduler.countDelays(m.group, 1)
	}
}

// leave takes m out of its group, and drops the group if m was its last member.
func (s *Set) leave(m *Member) {
	g := m.group
	s.matcher.removeMember(m)
	if g.empty() && g.sealed == nil {
		s.dropGroup(g)
	}
}

// removeMember takes m out of its group. A group that was full moves to the front of its
// list, where the next member to join finds it.
func (mt *matcher) removeMember(m *Member) {
	g := m.group
	if !g.hasRoom() {
		mt.unlink(g)
		mt.linkFirst(g)
	}
	g.leave(m)
}

// removeGroup removes g and its subscriptions from the index.
func (mt *matcher) removeGroup(g *Group) {
	mt.groupCount--
	mt.unlink(g)
	for _, it := range g.indexed {
		mt.index.Remove(it)
		mt.announce(it, false)
	}
}

// dropGroup removes an empty group that has no sealed batch.
func (s *Set) dropGroup(g *Group) {
	if p := g.open; p != nil {
		s.scheduler.closeOpen(p)
		if s.scheduler.retire(p, s.matcher.cursor) {
			s.notifyProgress()
		}
	}
	s.scheduler.countDelays(g, -1)
	s.matcher.removeGroup(g)
}

func (mt *matcher) linkFirst(g *Group) {
	g.prev, g.next = g, g
	if first := mt.groups[g.key]; first != nil {
		g.prev, g.next = first.prev, first
		g.prev.next, first.prev = g, g
	}
	mt.groups[g.key] = g
}

func (mt *matcher) unlink(g *Group) {
	g.prev.next, g.next.prev = g.next, g.prev
	if g.next == g {
		delete(mt.groups, g.key)
	} else if mt.groups[g.key] == g {
		mt.groups[g.key] = g.next
	}
}

func (mt *matcher) allGroups() (all []*Group) {
	for _, first := range mt.groups {
		all = append(all, first)
		for g := first.next; g != first; g = g.next {
			all = append(all, g)
		}
	}
	return all
}
