package fanout

import (
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Limits holds the thresholds and batch sizes of a Set. Zero fields select the
// defaults.
type Limits struct {
	SoftBytes   int64 // above it, a stalled member's droppable entries are shed (R420)
	HardBytes   int64 // above it, a member is cut if stalled, else paced (R422)
	BatchBytes  int   // per group and pass
	LagBytes    int   // per batch for lagging members
	WindowBytes int   // per replay step (R423)
	// LookWrites is the number of writes between clock checks. A write costs 7 to
	// 9 us, so the default of 32 is a quarter of a turn.
	LookWrites int
	// StallAfter is how long a socket must have taken nothing for its member to
	// count as stalled. With zero, every member that lags counts as stalled.
	StallAfter time.Duration
}

func (l Limits) withDefaults() Limits {
	if l.SoftBytes == 0 {
		l.SoftBytes = 1 << 20
	}
	if l.HardBytes == 0 {
		l.HardBytes = 8 << 20
	}
	if l.BatchBytes == 0 {
		l.BatchBytes = 128 << 10
	}
	if l.LagBytes == 0 {
		l.LagBytes = 16 << 10
	}
	if l.WindowBytes == 0 {
		l.WindowBytes = 256 << 10
	}
	if l.LookWrites == 0 {
		l.LookWrites = 32
	}
	return l
}

const (
	// passEntries bounds how many entries one pass looks at.
	passEntries = 4096
	// triesPerCheck is roughly how many selectors run between clock checks: some
	// tens of microseconds.
	triesPerCheck = 256
	// feedEntries bounds one catch-up step, counted as entries times
	// subscriptions.
	feedEntries = 512
	// spareBatches bounds the free list of a loop.
	spareBatches = 64
	// spareLags bounds its free list of queues: 80 bytes each. When thousands of
	// readers are slightly behind, each needs one again and again.
	spareLags = 4096
)

// Set is the fan-out state of one loop: its members, groups, index, and its
// cursor into the log. All methods are loop only unless they say otherwise.
//
// A pass delivers the entries [cursor, pass.to) to the matching groups. A
// member has been served up to cursor before its turn in the pass, and up to
// pass.to afterwards; see servedUpTo.
type Set struct {
	// Immutable after construction.
	log     *stream.Log
	buffers *session.Buffers
	limits  Limits
	lp      *loop.Loop
	router  *router // nil without a Waker
	bit     uint64  // of this set in the router's masks
	others  int     // how many other sets share the Waker

	// Owned by the loop.
	groups  map[string]*Group
	index   Index[groupSub]
	cursor  stream.Pos
	pass    pass
	ready   []*Member // in CatchUp and able to write
	waiting []*Member // ahead of the cursor, or with a reply ahead of it

	routedFrom stream.Pos // routes from here on cover the whole index

	catching     map[*Member]struct{} // members in CatchUp
	skims        []*Member            // still to do in this round of skimming
	skimmedAt    stream.Pos
	skimmedBytes int64

	watched    map[*Member]progress // members that lag or are paced
	checks     []*Member            // still to do in this round of checks
	checkTimer loop.Timer

	spare   []*Batch
	entries []*stream.Entry // scratch of replays
	key     []byte          // scratch of join
	lags    []*lag          // free list
	text    []byte          // scratch of compression
	codings []Coding        // those that members have used
	members int
	stats   Stats

	durations    Durations
	delays       Durations
	longestDelay time.Duration

	// Atomic.
	active  atomic.Bool   // the loop has subscriptions: ring it on append
	reached atomic.Uint64 // copy of cursor for other goroutines
	passed  atomic.Int64  // bytes of the log that are behind the cursor

	// OnProgress, when set, is called after each pass. Set before use.
	OnProgress func()
}

// Stats are a set's counters. Owned by the loop.
type Stats struct {
	Deliveries int64 // frames of events handed to an output
	Bytes      int64 // total size of those frames
	Writes     int64 // batches written
	ShortWrite int64
	Shed       int64
	Cut        int64
	Passes     int64
	Gaps       int64
	Compressed int64 // events compressed, however many members got them
	SavedBytes int64 // what compression took off Bytes
}

// NewSet returns the fan-out state of lp, which reads log and replays from
// buffers. It adds itself to the loop's turns.
func NewSet(lp *loop.Loop, log *stream.Log, buffers *session.Buffers, limits Limits) *Set {
	s := &Set{log: log, buffers: buffers, limits: limits.withDefaults(), lp: lp, groups: map[string]*Group{}, catching: map[*Member]struct{}{}}
	s.reached.Store(^uint64(0))
	s.watched, s.checkTimer.Fire = map[*Member]progress{}, s.planChecks
	lp.AddDrainer(s)
	return s
}

// Active reports whether the loop follows the log. Without a Waker, it then has
// to be rung when an entry was appended. Any goroutine, after the append.
func (s *Set) Active() bool { return s.active.Load() }

// Reached returns how far the loop has read the log, as a position and in
// bytes. ok is false if the loop is not following the log. Any goroutine.
func (s *Set) Reached() (p stream.Pos, bytes int64, ok bool) {
	r := s.reached.Load()
	return stream.Pos(r), s.passed.Load(), r != ^uint64(0)
}

// Stats returns the counters. Loop only.
func (s *Set) Stats() Stats { return s.stats }

// Members returns how many members the set has. Loop only.
func (s *Set) Members() int { return s.members }

// Groups returns how many groups of live members the set has. Loop only.
func (s *Set) Groups() int { return len(s.groups) }

// activate makes the loop follow the log and returns the position from which a
// subscription registered now is live. The order matters: an append that is not
// in the replay sees the flag and rings.
func (s *Set) activate() stream.Pos {
	if s.active.Load() {
		return s.log.Next()
	}
	s.active.Store(true)
	next := s.log.Next()
	s.passed.Store(s.log.TotalBytes())
	s.setCursor(next)
	return next
}

// deactivate stops following the log when the last subscription has gone.
func (s *Set) deactivate() {
	if s.members == 0 && s.pass.to == 0 {
		s.active.Store(false)
		s.reached.Store(^uint64(0))
	}
}

func (s *Set) setCursor(p stream.Pos) {
	s.cursor = p
	s.reached.Store(uint64(p))
}

// Drain implements loop.Drainer. It alternates between passes and members that
// are catching up, until deadline.
func (s *Set) Drain(deadline time.Time) (more bool) {
	for {
		if !s.runPass(deadline) || !s.feedReady(deadline) || !s.runChecks(deadline) || !s.skim(deadline) {
			return true
		}
		if len(s.ready) == 0 && (!s.active.Load() || s.log.Next() == s.cursor) {
			return false
		}
		if !s.lp.Now().Before(deadline) {
			return true
		}
	}
}

// unpark resumes the members that waited for the cursor.
func (s *Set) unpark() {
	if len(s.waiting) == 0 {
		return
	}
	w := s.waiting
	s.waiting = nil
	for _, m := range w {
		if m.parked {
			m.parked = false
			m.proceed()
		}
	}
	if len(s.waiting) == 0 {
		clear(w)
		s.waiting = w[:0]
	}
}

// feedReady feeds each member that was ready when it was called, once. It
// returns false when the deadline came first.
func (s *Set) feedReady(deadline time.Time) bool {
	n := len(s.ready)
	for i := range n {
		m := s.ready[i]
		s.ready[i] = nil
		m.queued = false
		if m.state == stateCatchUp {
			s.feedContained(m, deadline)
		}
		if i&7 == 7 && !s.lp.Now().Before(deadline) {
			s.ready = append(s.ready[:0], s.ready[i+1:]...)
			return false
		}
	}
	s.ready = append(s.ready[:0], s.ready[n:]...)
	return true
}

func (s *Set) feedContained(m *Member, deadline time.Time) {
	defer func() {
		if r := recover(); r != nil {
			s.lp.CountPanic(r)
			s.cut(m, CutPanic)
		}
	}()
	m.feed(deadline)
}

// join adds m, whose cursor must be at s.edge(), to the group of its
// subscriptions.
func (s *Set) join(m *Member) {
	s.key = appendGroupKey(s.key[:0], m)
	g := s.groups[string(s.key)]
	if g == nil {
		g = &Group{key: string(s.key), coding: m.coding(), subs: append([]*Sub(nil), m.subs...)}
		for i, sub := range g.subs {
			g.track = g.track || sub.Track
			g.trailer = g.trailer || sub.Cursor != nil && sub.Cursor.Trailer != 0
			g.indexed = append(g.indexed, s.index.Add(groupSub{g, uint16(i)}, sub.Selector.Candidates()))
			s.announce(g.indexed[i], true)
		}
		s.groups[g.key] = g
	}
	for i, sub := range m.subs { // share equal selectors
		sub.Selector = g.subs[i].Selector
	}
	m.group, m.place, m.start = g, int32(len(g.members)), s.edge()
	m.former = nil
	m.forgetPlace()
	g.members = append(g.members, m)
}

func (s *Set) leave(m *Member) {
	g := m.group
	g.leave(m, s.inPass(g))
	if g.empty() && !s.inPass(g) {
		s.dropGroup(g)
	}
}

func (s *Set) dropGroup(g *Group) {
	if s.groups[g.key] != g {
		return
	}
	delete(s.groups, g.key)
	for _, it := range g.indexed {
		s.index.Remove(it)
		s.announce(it, false)
	}
}

// newBatch returns an empty pooled batch.
func (s *Set) newBatch() *Batch {
	if n := len(s.spare); n > 0 {
		b := s.spare[n-1]
		s.spare[n-1] = nil
		s.spare = s.spare[:n-1]
		return b
	}
	return &Batch{home: s}
}

// recycle returns an unreferenced batch to the free list. It does not reuse
// bytes that belong to an entry, or records that a member's queue refers to.
func (s *Set) recycle(b *Batch) {
	if b == nil || len(s.spare) >= spareBatches || cap(b.buf) > 2*s.limits.WindowBytes {
		return
	}
	recs := b.recs
	if b.recsHeld {
		recs = nil
	}
	clear(recs)
	*b = Batch{buf: b.buf[:0], ends: b.ends[:0], units: b.units[:0], recs: recs[:0], home: s}
	s.spare = append(s.spare, b)
}
