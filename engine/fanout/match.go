package fanout

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

// step is the state of one step of matching.
type step struct {
	began time.Time
	since time.Time // from which its entries have been in the log
	bytes int64     // of the log, before the entry that is being matched
	held  int       // members whose groups have got a timer

	// Of the entry that is being matched.
	arrival time.Time
	noisy   bool // see Set.IsFlood
}

// matchNew reads the log from the cursor, gives each matching group a record, and
// moves the cursor. It stops when a batch is full, or at the deadline.
func (s *Set) matchNew(now, deadline time.Time) {
	s.step = step{began: now, since: s.appendedBy(now), bytes: s.passed.Load()}
	p := s.cursor
	next := min(s.log.Next(), p+stepEntries)
	for tried, late := 0, false; p < next && s.full == 0 && !late; p++ {
		var skipped int64
		p, skipped = s.skip(p, next)
		s.step.bytes += skipped
		if p == next {
			break
		}
		e, err := s.log.At(p)
		if err != nil && p == s.cursor {
			s.overrun()
			return
		}
		if err != nil {
			break // what was read is served first
		}
		candidates := s.lookup(e)
		s.stats.Candidates += int64(len(candidates))
		hits := s.match(e, candidates)
		if len(hits) > 0 {
			s.step.arrival = s.step.since.Add(-e.Waited())
			s.step.noisy = s.IsFlood != nil && s.IsFlood(e)
		}
		for _, h := range hits {
			s.addHit(e, h)
		}
		s.step.bytes += int64(e.SizeBytes)
		tried += 1 + len(candidates)
		if tried >= triesPerCheck {
			tried, late = 0, !s.lp.Now().Before(deadline)
		}
	}
	s.passed.Store(s.step.bytes)
	s.setCursor(p)
	if s.unsent.head != nil {
		s.sleepUntilFlush(now)
	}
	s.makeOldDue()
	s.releaseWaiting()
	s.planSkipping()
	s.deactivate()
	if s.OnProgress != nil {
		s.OnProgress()
	}
}

// match returns the candidates that select e. It overwrites the list.
func (s *Set) match(e *stream.Entry, candidates []groupSub) []groupSub {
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

// addHit adds e to the open batch of a group. When the frame cannot be built the
// group is ended.
func (s *Set) addHit(e *stream.Entry, h groupSub) {
	g := h.g
	if g.empty() {
		return // an earlier hit has ended it
	}
	defer s.endOnPanic(g)
	r, p := g.record(e, h.sub), g.open
	if p == nil {
		p = s.open(g, e.Pos(), s.step.bytes)
	}
	s.push(p, r)
	s.schedule(p, e, g.subs[h.sub])
}

// endOnPanic, when deferred, recovers from a panic and ends g.
func (s *Set) endOnPanic(g *Group) {
	if r := recover(); r != nil {
		s.lp.CountPanic(r)
		s.endGroup(g, DisconnectPanic)
	}
}

// endGroup cuts all members of g.
func (s *Set) endGroup(g *Group, c DisconnectReason) {
	for _, m := range slices.Clone(g.members) {
		if m != nil {
			s.disconnect(m, c)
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
	for _, g := range s.allGroups() {
		s.endGroup(g, DisconnectOverrun)
	}
	s.releaseWaiting()
}
