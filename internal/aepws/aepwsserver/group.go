package aepwsserver

import (
	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
)

// groupKey identifies subscriptions that get the same bytes. The filter's text
// includes the tenant.
type groupKey struct {
	scope     scope
	filter    string
	requested aepws.Mode
	id        string
}

// group holds a loop's subscriptions with the same key. The live ones are its
// members, which share each batch of a pass. Owned by the loop.
type group struct {
	key       groupKey
	filter    *aepws.Filter
	item      *fanout.IndexItem[*group] // in feed.index
	keys      [][]uint64                // see postingKeys; nil until it is called
	subs      int                       // live or not
	members   []member
	receivers receivers

	// matched counts the events matched so far, and reliable counts those among
	// them that may not be dropped (B60). A subscription's backlog is the
	// difference from its own counts.
	matched, reliable int64
	known             bookmark

	// During a pass: the events to send, the counts before the first of them, and
	// how many members have been served.
	events                []*entry
	bytes                 int
	matchedAt, reliableAt int64
	served                int
	lastID                string // the last event sent to members
	lastNumber            int64
}

// member is a live subscription. It copies the fields that a delivery needs, to
// avoid a cache miss per subscription.
type member struct {
	peer  *serve.Peer
	s     *sub
	start int64 // first number that it needs
	alone bool  // its next event cannot come from the shared batch
	mode  deflate.Mode
}

// bookmark records that the group matched ord events before number. The zero
// value is unset.
type bookmark struct{ ord, number int64 }

// selects reports whether an event is for the group's subscriptions (B48, B61).
func (g *group) selects(e *entry) bool {
	return !e.stale && g.key.scope.sees(e.fleet) && g.filter.Match(&e.attributes)
}

// postingKeys returns the sets of keys that choose the group's candidates in postings.
// They include the tenant, which may be all that tells one filter from another.
func (g *group) postingKeys() [][]uint64 {
	if g.keys == nil {
		g.keys = g.key.scope.keys(append(g.filter.Candidates(), []uint64{g.filter.TenantKey()}))
	}
	return g.keys
}

// isReliable reports whether the group gets e in a mode other than best_effort,
// and so may not drop it (B57, B60).
func (g *group) isReliable(e *entry) bool {
	return aepws.Effective(e.mode, g.key.requested) != aepws.BestEffort
}

// fallBehind moves a member that received only frames [first, end) of the batch
// to f.behind.
func (f *feed) fallBehind(g *group, s *sub, first, end int) {
	b := &f.pass.batch
	f.removeMember(s)
	next := &b.marks[end]
	s.next, s.exact = next.e.number, true
	s.base, s.reliable = g.matchedAt+int64(next.ord), g.reliableAt+int64(next.reliable)
	s.paused = b.reliable > 0 && s.room() == 0
	if end > first {
		s.sent(b.marks[end-1].e)
	} else {
		s.sentByGroup()
	}
	f.lag(s)
	s.peer.NotifyDrained()
}

// sent records the last event delivered.
func (s *sub) sent(e *entry) { s.lastID, s.lastNumber = e.id, e.number }

// sentByGroup records the last event delivered while s was live.
func (s *sub) sentByGroup() {
	if g := s.group; g.lastNumber > s.lastNumber {
		s.lastID, s.lastNumber = g.lastID, g.lastNumber
	}
}

// lag adds a subscription to f.behind.
func (f *feed) lag(s *sub) {
	s.live = false
	s.stalled = false
	s.at = len(f.behind)
	f.noteProgress(s)
	f.behind = append(f.behind, s)
	s.k.subs().behind++
	if !f.sweep.Scheduled() {
		f.w.Loop().Schedule(&f.sweep, f.w.Loop().Now().Add(sweepInterval))
	}
}

func (f *feed) removeBehind(s *sub) {
	last := len(f.behind) - 1
	f.behind[s.at] = f.behind[last]
	f.behind[s.at].at = s.at
	f.behind[last] = nil
	f.behind = f.behind[:last]
	s.k.subs().behind--
}

// join makes a subscription live. It must have every event before s.next, and
// s.next >= f.edge().
func (f *feed) join(s *sub) {
	g := s.group
	s.live, s.at = true, len(g.members)
	mode := s.peer.Compression()
	g.receivers[mode]++
	g.members = append(g.members, member{peer: s.peer, s: s, start: s.next, alone: s.dropped > 0, mode: mode})
}

func (f *feed) removeMember(s *sub) {
	g := s.group
	if s.at < g.served {
		g.served--
		g.swap(s.at, g.served)
	}
	last := len(g.members) - 1
	g.swap(s.at, last)
	g.receivers[g.members[last].mode]--
	g.members[last] = member{}
	g.members = g.members[:last]
	s.live = false
}

func (g *group) swap(i, j int) {
	g.members[i], g.members[j] = g.members[j], g.members[i]
	g.members[i].s.at, g.members[j].s.at = i, j
}

// countTo returns what matched and reliable will be when the passes reach
// number, which must be at least f.edge().
func (g *group) countTo(f *feed, number int64) (matched, reliable int64) {
	matched, reliable = g.matched, g.reliable
	for n := f.edge(); n < number; n++ {
		if e := f.h.tail.at(n); e != nil && g.selects(e) {
			matched++
			if g.isReliable(e) {
				reliable++
			}
		}
	}
	return matched, reliable
}

// find returns the number of the group's match with index ord, if it is in
// memory. It requires ord < matched.
func (g *group) find(f *feed, ord int64) (number int64, ok bool) {
	oldest := f.h.tail.oldest()
	if g.known.number < oldest || g.known.number == 0 {
		g.known = bookmark{}
		m := g.matched
		for n := f.edge() - 1; n >= oldest && m > ord; n-- {
			if e := f.h.tail.at(n); e != nil && g.selects(e) {
				m--
				g.known = bookmark{m, n}
			}
		}
	}
	if g.known.number == 0 || g.known.ord > ord {
		return 0, false
	}
	for n, m := g.known.number, g.known.ord; m < ord; {
		n++
		if n >= f.edge() {
			return 0, false
		}
		if e := f.h.tail.at(n); e == nil {
			g.known = bookmark{}
			return 0, false
		} else if g.selects(e) {
			m++
			g.known = bookmark{m, n}
		}
	}
	return g.known.number, true
}
