package fanout

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// matcher reads new entries from the log and finds the groups whose selectors match them.
//
// Invariants:
//
//   - Every entry before cursor has been matched. A live member has received those that it
//     selects, or they are in an unsent batch of its group; see servedUpTo.
//   - index holds exactly the subscriptions of the groups, and the router knows its keys.
//   - While active is true, reached equals cursor.
type matcher struct {
	// Immutable after construction.
	lp     *loop.Loop
	log    *stream.Log
	router *router // nil without a Waker
	bit    uint64  // of this loop in the router's masks

	// Owned by the loop.
	cursor     stream.Pos        // the next entry to match
	groups     map[string]*Group // by key; groups with one key form a circular list
	groupCount int
	index      Index[groupSub]
	routedFrom stream.Pos // routes from here on cover the whole index
	step       step
	key        []byte // scratch

	// Atomic.
	active  atomic.Bool   // the loop has subscriptions, so an append must wake it
	reached atomic.Uint64 // copy of cursor for other goroutines
	passed  atomic.Int64  // total size of the entries before the cursor
}

func (mt *matcher) init(lp *loop.Loop, log *stream.Log) {
	mt.lp, mt.log = lp, log
	mt.groups = map[string]*Group{}
	mt.reached.Store(^uint64(0))
}

// logOffset is a place in the log, both as a position and as the bytes that precede it.
// The log's window is limited in both units.
type logOffset struct {
	pos   stream.Pos
	bytes int64
}

// offset returns how far the log has been matched.
func (mt *matcher) offset() logOffset { return logOffset{mt.cursor, mt.passed.Load()} }

// skipToEnd moves the cursor to the end of the log without matching anything.
func (mt *matcher) skipToEnd() {
	mt.passed.Store(mt.log.TotalBytes())
	mt.setCursor(mt.log.Next())
}

// deactivate stops following the log.
func (mt *matcher) deactivate() {
	mt.active.Store(false)
	mt.reached.Store(^uint64(0))
}

// step is the state of one step of matching, which is one call of Set.matchNew. The
// scheduler reads it to decide when a batch is due.
type step struct {
	began          time.Time
	since          time.Time // when the step's entries were appended, at the earliest
	bytes          int64     // of the log, before the entry that is being matched
	held           int       // members whose groups have been given a timer in this step
	publishersWait bool      // see Set.PublishersWait

	// Of the entry that is being matched.
	arrival time.Time // at the relay
	noisy   bool      // it comes from a noisy publisher; see Set.IsFlood
}

// matchNew reads the log from the cursor, gives each matching group a record, and
// moves the cursor. It stops when a batch is full, or at the deadline.
func (s *Set) matchNew(now, deadline time.Time) {
	mt, sc := &s.matcher, &s.scheduler
	step := &mt.step
	mt.beginStep(now, sc.appendedBy(now, mt.cursor), s.PublishersWait)
	p := mt.cursor
	next := min(s.log.Next(), p+stepEntries)
	for tried, late := 0, false; p < next && sc.full == 0 && !late; p++ {
		var skipped int64
		p, skipped = mt.skip(p, next)
		step.bytes += skipped
		if p == next {
			break
		}
		e, err := s.log.At(p)
		if err != nil && p == mt.cursor {
			s.overrun()
			return
		}
		if err != nil {
			break // deliver the entries that were read, before reporting the overrun
		}
		candidates := mt.lookup(e)
		s.stats.Candidates += int64(len(candidates))
		hits := s.match(e, candidates)
		if len(hits) > 0 {
			step.arrival = step.since.Add(-e.Waited())
			step.noisy = s.IsFlood != nil && s.IsFlood(e)
		}
		for _, h := range hits {
			s.addHit(e, h)
		}
		step.bytes += int64(e.SizeBytes)
		tried += 1 + len(candidates)
		if tried >= triesPerCheck {
			tried, late = 0, !s.lp.Now().Before(deadline)
		}
	}
	mt.endStep(p)
	s.afterMatching(now)
}

// afterMatching tells the other parts, and the publishers, that the cursor has moved.
func (s *Set) afterMatching(now time.Time) {
	matched := s.matcher.offset()
	// Only a Waker can leave out wake-ups, so a loop without one gains nothing by sleeping.
	if s.scheduler.unsent.head != nil && s.matcher.router != nil {
		s.scheduler.sleepUntilFlush(now)
	}
	s.scheduler.makeOldDue(matched)
	s.catchUp.releaseWaiting()
	s.catchUp.planSkipping(matched)
	s.deactivateIfEmpty()
	s.notifyProgress()
}

// beginStep starts a step of matching, for entries that have been in the log since since.
func (mt *matcher) beginStep(now, since time.Time, publishersWait bool) {
	mt.step = step{began: now, since: since, bytes: mt.passed.Load(), publishersWait: publishersWait}
}

// endStep records that the entries before p have been matched.
func (mt *matcher) endStep(p stream.Pos) {
	mt.passed.Store(mt.step.bytes)
	mt.setCursor(p)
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
func (mt *matcher) lookup(e *stream.Entry) (candidates []groupSub) {
	defer func() {
		if r := recover(); r != nil {
			mt.lp.CountPanic(r)
			candidates = mt.index.found
		}
	}()
	return mt.candidates(e)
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
		p = s.scheduler.open(g, e.Pos(), s.matcher.step.bytes)
	}
	s.scheduler.push(p, r)
	s.scheduler.schedule(p, e, g.subs[h.sub], &s.matcher.step, s.members)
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
	s.matcher.skipToEnd()
	for _, g := range s.matcher.allGroups() {
		s.endGroup(g, DisconnectOverrun)
	}
	s.catchUp.releaseWaiting()
}
