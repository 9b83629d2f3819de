package fanout

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// pass is the progress of delivering the entries [cursor, to).
type pass struct {
	to     stream.Pos // 0: none is in progress
	oldest stream.Pos // the first entry that matched
	bytes  int64
	groups []*Group
	gi     int // group being served
	mi     int // next member of it
	writes int
	began  time.Time
}

// runPass serves one pass, or what is left of one, and reports whether it is
// finished.
func (s *Set) runPass(deadline time.Time) (finished bool) {
	if s.pass.to == 0 {
		if !s.active.Load() || s.log.Next() == s.cursor {
			return true
		}
		if !s.startPass(deadline) {
			return true
		}
	}
	for s.pass.gi < len(s.pass.groups) {
		if !s.serveGroup(s.pass.groups[s.pass.gi], deadline) {
			return false
		}
		s.pass.gi++
		s.pass.mi = 0
	}
	s.endPass()
	return true
}

// startPass reads the log from the cursor and collects a batch for each
// matching group. It stops when a batch is full or matching has used up the
// turn. It returns false if the log no longer holds the entry at the cursor.
func (s *Set) startPass(deadline time.Time) bool {
	s.pass.began = s.lp.Now()
	p := s.cursor
	next := min(s.log.Next(), p+passEntries)
	tried := 0
	for full := false; p < next && !full; p++ {
		if p = s.passOver(p, next); p == next {
			break
		}
		e, err := s.log.At(p)
		if err != nil && p == s.cursor {
			s.overrun()
			return false
		}
		if err != nil {
			break // what was read is served first
		}
		s.pass.bytes += int64(e.SizeBytes)
		if len(s.pass.groups) == 0 {
			s.pass.oldest = p
		}
		hits := s.match(e)
		for _, h := range hits {
			full = s.addHit(e, h) || full
		}
		if tried += 1 + len(s.index.scan) + len(hits); tried >= triesPerCheck {
			tried = 0
			full = full || !s.lp.Now().Before(deadline)
		}
	}
	s.stats.Passes++
	s.pass.to = p
	for _, g := range s.pass.groups {
		if g.stamp = p; g.trailer {
			s.addTrailer(g)
		}
	}
	return true
}

// match returns the subscriptions that select e, valid until the next call.
func (s *Set) match(e *stream.Entry) []groupSub {
	candidates := s.lookup(e)
	hits := candidates[:0]
	for _, c := range candidates {
		if !c.g.empty() && s.selects(c, e) {
			hits = append(hits, c)
		}
	}
	// A group gets its frames in the order of its subscriptions.
	if !slices.IsSortedFunc(hits, bySub) {
		slices.SortStableFunc(hits, bySub)
	}
	return hits
}

func bySub(a, b groupSub) int { return int(a.sub) - int(b.sub) }

// lookup returns the candidates for e. If the event panics when asked for its
// keys, they are the subscriptions that need no key.
func (s *Set) lookup(e *stream.Entry) (candidates []groupSub) {
	defer func() {
		if r := recover(); r != nil {
			s.lp.CountPanic(r)
			candidates = s.index.found
		}
	}()
	return s.candidates(e)
}

func (s *Set) selects(c groupSub, e *stream.Entry) bool {
	defer s.endOnPanic(c.g)
	return c.g.subs[c.sub].Selector.Match(e.Event)
}

// addHit adds e to the batch of a group and reports whether that is full. When
// the frame cannot be built the group is ended.
func (s *Set) addHit(e *stream.Entry, h groupSub) (full bool) {
	g := h.g
	defer s.endOnPanic(g)
	if g.batch == nil {
		g.batch = s.newBatch()
		g.size, g.done = 0, false
		s.pass.groups = append(s.pass.groups, g)
	}
	g.add(e, h.sub)
	return g.size >= s.limits.BatchBytes
}

// endOnPanic, when deferred, recovers from a panic and ends g.
func (s *Set) endOnPanic(g *Group) {
	if r := recover(); r != nil {
		s.lp.CountPanic(r)
		s.endGroup(g, CutPanic)
	}
}

// endGroup cuts all members of g.
func (s *Set) endGroup(g *Group, c Cut) {
	for _, m := range append([]*Member(nil), g.members...) {
		if m != nil {
			s.cut(m, c)
		}
	}
}

// overrun ends all live members because the log has overtaken the loop's
// cursor. Callers of Append must prevent this.
func (s *Set) overrun() {
	// Move the cursor first: ending the last member deactivates the set, which
	// must not appear to be behind afterwards.
	s.passed.Store(s.log.TotalBytes())
	s.setCursor(s.log.Next())
	for _, g := range s.groups {
		s.endGroup(g, CutOverrun)
	}
	s.unpark()
}

// serveGroup writes the group's batch to its members from pass.mi on and
// reports whether all were served.
func (s *Set) serveGroup(g *Group, deadline time.Time) (served bool) {
	defer s.contain(g, &served)
	b := g.batch
	if b.refs == 0 {
		s.chooseCompression(g)
		g.build()
		b.refs++ // the pass's own reference
	}
	if g.coding.encodes(g.compress) && !s.encodeGroup(g, deadline) {
		return false
	}
	for s.pass.mi < len(g.members) {
		m := g.members[s.pass.mi]
		s.pass.mi++
		if m == nil || m.start >= s.pass.to {
			continue
		}
		s.deliver(g, m, b)
		if s.pass.writes++; s.pass.writes%s.limits.LookWrites == 0 && !s.lp.Now().Before(deadline) {
			return false
		}
	}
	s.finishGroup(g)
	return true
}

func (s *Set) finishGroup(g *Group) {
	b := g.batch
	g.batch, g.done = nil, true
	if b.refs--; b.refs == 0 {
		s.recycle(b)
	}
}

// contain ends the members of a group whose serving panicked: one broken
// selector or frame must not stop the loop.
func (s *Set) contain(g *Group, served *bool) {
	r := recover()
	if r == nil {
		return
	}
	s.lp.CountPanic(r)
	s.endGroup(g, CutPanic)
	g.batch, g.done = nil, true
	*served = true
}

// deliver hands the pass's batch to one member: to its socket when it owes
// nothing, else to its private queue.
func (s *Set) deliver(g *Group, m *Member, b *Batch) {
	if m.behind() {
		m.enqueue(b)
		return
	}
	s.count(b)
	if !m.out.writeBatch(b) {
		s.stats.ShortWrite++
		b.recsHeld = true
		m.setLagging(true)
		m.watch()
	}
}

func (s *Set) count(b *Batch) {
	s.stats.Writes++
	s.stats.SavedBytes += int64(b.saved)
	s.stats.Deliveries += int64(len(b.recs) - b.trailers)
	s.stats.Bytes += int64(len(b.bytes))
}

// endPass advances the cursor, removes tombstones and wakes parked members.
func (s *Set) endPass() {
	to := s.pass.to
	for i, g := range s.pass.groups {
		g.compact()
		if g.lagging == 0 {
			g.recent = [len(g.recent)]*Batch{}
		}
		if g.empty() {
			s.dropGroup(g)
		}
		s.pass.groups[i] = nil
	}
	s.durations.observe(s.lp.Now().Sub(s.pass.began))
	if s.pass.writes > 0 {
		s.ObserveDelay(s.log.Age(s.pass.oldest))
	}
	s.passed.Add(s.pass.bytes)
	s.pass = pass{groups: s.pass.groups[:0]}
	s.setCursor(to)
	s.unpark()
	s.skimPlan()
	s.deactivate()
	if s.OnProgress != nil {
		s.OnProgress()
	}
}

// servedUpTo returns the position up to which a live member was served.
func (s *Set) servedUpTo(m *Member) stream.Pos {
	p := &s.pass
	if p.to == 0 || m.start >= p.to {
		return max(s.cursor, m.start)
	}
	g := m.group
	if g.stamp != p.to || g.done || (p.groups[p.gi] == g && int(m.place) < p.mi) {
		return p.to
	}
	return s.cursor
}

// edge returns the position that a member must reach to join a group now.
func (s *Set) edge() stream.Pos {
	if s.pass.to != 0 {
		return s.pass.to
	}
	return s.cursor
}

// inPass reports whether the current pass serves g.
func (s *Set) inPass(g *Group) bool { return s.pass.to != 0 && g.stamp == s.pass.to }
