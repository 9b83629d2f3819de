package fanout

import "slices"

// A change of subscriptions takes a member out of its group, and into another once it has caught
// up. To index all its subscriptions again each time would make n changes cost n² keys. So the only
// member of a group takes the group's items along. They stay in the index, parked, until its next
// group adopts them or their subscriptions end.

// parked is the group of a parked item. It has no members, so the item matches nothing. Immutable.
var parked = new(Group)

// park takes the items from the group of a live member, if the group ends when that leaves.
// The result is parallel to m.subs, and may have nils.
func (m *Member) park() []*IndexItem[groupSub] {
	g := m.group
	if len(g.members) > 1 || g.sealed != nil {
		return nil
	}
	items := make([]*IndexItem[groupSub], len(g.indexed))
	for i, it := range g.indexed {
		if !m.subs[i].mirrors { // a mirror's ends without forget
			it.value = groupSub{g: parked}
			items[i], g.indexed[i] = it, nil
		}
	}
	return items
}

// unpark hands over the parked item of a subscription, or nil. f may be nil.
func (f *formerGroup) unpark(s *Sub) (it *IndexItem[groupSub]) {
	if f == nil || f.parked == nil {
		return nil
	}
	if i := slices.Index(f.subs, s); i >= 0 {
		it, f.parked[i] = f.parked[i], nil
	}
	return it
}

// dropParked removes the member's parked items from the index.
func (m *Member) dropParked() {
	if f := m.former; f != nil {
		m.set.matcher.unindex(f.parked...)
		f.parked = nil
	}
}
