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
	BatchBytes  int   // per batch of a group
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
	// stepEntries bounds how many entries one step of matching looks at.
	stepEntries = 4096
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
// The entries before the cursor have been matched. A live member has got those
// that it selects, or its group has a pending with them; see servedUpTo.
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
	groups     map[string]*Group // of equal ones, the first in their ring
	groupCount int
	index      Index[groupSub]
	cursor     stream.Pos
	step       step
	pass       pass
	pause      loop.Timer // while it is set, routine batches wait
	sleep      sleep
	noisy      noisy
	overflow   overflow
	behind     behind
	fullTurns  int // in a row, that ended with batches due
	lateRounds int // rounds of chores in a row that the deadline has ended

	unsent      batchList        // all, oldest first
	firstRecent *unsentBatch     // the first of them that makeOldDue has not seen
	due         [ranks]batchList // by rank; none is held
	full        int              // open ones of BatchBytes

	ready    [distances]readyQueue
	waiting  []*Member     // ahead of the cursor, or with a reply ahead of it
	released fifo[*Member] // were waiting when the cursor moved

	routedFrom stream.Pos // routes from here on cover the whole index

	catching     memberList[struct{}] // members in CatchUp
	toSkip       []*Member            // to be skimmed before the rest of the round of catching
	skippedAt    stream.Pos
	skippedBytes int64

	seeker     seeker
	sweepTimer loop.Timer

	watched    memberList[progress] // members that lag or are paced
	checkTimer loop.Timer

	charges map[*Member]*charge // of those that keep more than is ordinary
	lists   map[listKey]*listCharge

	mirrors map[*Member]*Mirror
	pages   pages

	pendings   []*unsentBatch // free list
	records    [][]Record     // free list
	recordRoom int            // the capacity of all records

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

	// OnProgress, when set, is called when the cursor has moved. Set before use.
	OnProgress func()
	// IsFlood, when set, reports whether an entry's publisher floods the log, and waits for
	// NoisyFrom. It is called for each entry that has a match. Set before use.
	IsFlood func(*stream.Entry) bool
	// PublishersWait says that all publishers wait for BehindFrom, so that matching need not
	// wait for a full batch. Set before use.
	PublishersWait bool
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
	Candidates int64 // subscriptions that the index has found for new entries
	Tested     int64 // entries of the log or of snapshots that members have tested by themselves
	Lookups    int64 // of one subscription in one block's postings
	Compressed int64 // events compressed, however many members got them
	SavedBytes int64 // what compression took off Bytes
}

// NewSet returns the fan-out state of lp, which reads log and replays from
// buffers. It adds itself to the loop's turns.
func NewSet(lp *loop.Loop, log *stream.Log, buffers *session.Buffers, limits Limits) *Set {
	s := &Set{log: log, buffers: buffers, limits: limits.withDefaults(), lp: lp, groups: map[string]*Group{}}
	s.reached.Store(^uint64(0))
	s.mirrors, s.pages.expiry.Fire = map[*Member]*Mirror{}, s.pages.clear
	s.checkTimer.Fire, s.pause.Fire = s.planChecks, func() {}
	s.seeker.set = s
	s.sweepTimer.Fire = s.sweep
	s.sleep.delays = map[uint16]int{}
	s.sleep.timer.Fire = func() { s.sleep.on.Store(false) } // the turn goes on to read the log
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
func (s *Set) Groups() int { return s.groupCount }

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
	if s.members == 0 {
		s.active.Store(false)
		s.reached.Store(^uint64(0))
	}
}

func (s *Set) setCursor(p stream.Pos) {
	s.cursor = p
	s.reached.Store(uint64(p))
}

// unpark lets the members that waited for the cursor go on.
func (s *Set) releaseWaiting() {
	if len(s.released.in) == 0 { // without a copy, however many wait
		s.released.in, s.waiting = s.waiting, s.released.in
	}
	s.released.in = append(s.released.in, s.waiting...)
	clear(s.waiting)
	s.waiting = s.waiting[:0]
}

// resume continues unparked members. It returns false when the deadline came first.
func (s *Set) resume(deadline time.Time) bool {
	for n := 1; s.released.len() > 0; n++ {
		m := s.released.pop()
		m.waiting = false
		m.proceed()
		if n%s.limits.LookWrites == 0 && s.released.len() > 0 && !s.lp.Now().Before(deadline) {
			return false
		}
	}
	return true
}

// newBatch returns an empty pooled batch.
func (s *Set) newBatch() *Batch {
	if b := popSpare(&s.spare); b != nil {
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
