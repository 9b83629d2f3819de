package fanout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Position is where one subscription stands in one session.
type Position struct {
	Sub     *Sub
	Session string
	stream.Sequence
}

// Delivered returns the last entry written to the transport for each session of each
// subscription that has Sub.Track set: the 1,024 most recent at most, oldest first (R430). It
// also works after StopLive and inside Owner.Disconnected.
func (m *Member) Delivered() []Position {
	all := make(positions[memberPosKey], len(m.base))
	for k, p := range m.base {
		if m.current(k.sub) {
			all[k] = p
		}
	}
	// Roll each session back to its position before its first unsent record.
	seen := make(map[memberPosKey]bool)
	first := func(r *Record) { m.undo(r, all, seen) }
	m.out.eachUnsent(first)
	if m.lag != nil {
		m.lag.queue.each(first)
	}
	if m.filling != nil {
		for i := range m.filling.recs {
			first(&m.filling.recs[i])
		}
	}

	if len(all) > maxPositions {
		all.prune()
	}
	type placed struct {
		Position
		pos stream.Pos
	}
	list := make([]placed, 0, len(all))
	for k, p := range all {
		if p.pos != 0 {
			list = append(list, placed{Position{k.sub, k.session, p.seq}, p.pos})
		}
	}
	slices.SortFunc(list, func(a, b placed) int {
		return cmp.Or(cmp.Compare(a.pos, b.pos), cmp.Compare(a.Sub.ID, b.Sub.ID))
	})
	out := make([]Position, 0, min(len(list), maxPositions))
	for _, p := range list[max(0, len(list)-maxPositions):] {
		out = append(out, p.Position)
	}
	return out
}

// undo corrects all, the last delivered position in each session, for a record r that was not
// sent: the position of r's session goes back to the entry before r. Only a session's first
// unsent record may do that, so seen lists the sessions that are already corrected.
func (m *Member) undo(r *Record, all positions[memberPosKey], seen map[memberPosKey]bool) {
	if r.entry == nil || !r.entry.Sequenced {
		return
	}
	k := m.ownKey(r)
	if seen[k] || !k.sub.Track || !m.current(k.sub) {
		return
	}
	seen[k] = true
	if p := m.ownPrev(r); p.pos != 0 {
		all[k] = p
	} else {
		delete(all, k)
	}
}

func (m *Member) ownKey(r *Record) memberPosKey {
	if r.own != nil {
		return memberPosKey{r.entry.Session, r.own}
	}
	return memberPosKey{r.entry.Session, m.joined()[r.sub]}
}

// joined returns the subscriptions with which the member joined its last group.
// That group's records index into this list.
func (m *Member) joined() []*Sub {
	if m.former != nil {
		return m.former.subs
	}
	return m.subs
}

// ownPrev returns the position that this member received before r, ignoring
// what the group received before the member joined.
func (m *Member) ownPrev(r *Record) position {
	switch {
	case r.own != nil || r.prev.pos >= m.start:
		return r.prev
	case m.group != nil:
		return m.base[m.ownKey(r)]
	}
	return m.former.before[m.ownKey(r)]
}

// foldPositions merges the group's position (last matched entry) in each session into the
// member's own (m.base). The group's positions include records that the member has not
// received, so it rolls those back: rest, which the member did not queue, and the records that
// are still in the group's batches.
func (m *Member) foldPositions(rest []Record) {
	sealed, open := m.unserved()
	undo := slices.Concat(rest, sealed, open)
	all := make(positions[memberPosKey], len(m.base)+len(m.group.last))
	maps.Copy(all, m.base)
	for k, p := range m.group.last {
		if p.pos >= m.start {
			all[memberPosKey{k.session, m.subs[k.sub]}] = p
		}
	}
	seen := make(map[memberPosKey]bool)
	for i := range undo {
		m.undo(&undo[i], all, seen)
	}
	if len(all) > maxPositions {
		all.prune()
	}
	m.base = all
}
