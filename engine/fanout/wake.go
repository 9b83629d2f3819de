package fanout

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Waker wakes only those loops that may have a match for the new entries of a log.
//
// It routes each entry: it records which loops have a subscription indexed under one of the
// entry's keys (hashes of its attribute values), so that the other loops can later skip the
// entry without reading it. One lock orders routing and changes of the index: either an entry
// is routed with a new group's keys, or that group's loop reads the entry itself. There is one
// such lock for every 64 loops, and no other lock is held with it.
//
// Every loop is also woken each time the log advances by an eighth of its capacity. So an idle
// loop's cursor can trail by that much, and code that waits for the cursor must wake the loop.
type Waker struct{ routers []*router }

// NewWaker returns the waker of sets, which share one log. Call it once, before
// they have subscriptions.
func NewWaker(sets []*Set) *Waker {
	activeSets := new(atomic.Int32)
	for _, s := range sets {
		s.matcher.activeSets = activeSets
	}
	w := new(Waker)
	for some := range slices.Chunk(slices.Clone(sets), routerSets) {
		w.routers = append(w.routers, newRouter(some))
	}
	return w
}

// Wake wakes the loops that may have a match among the entries appended so far. Any goroutine
// may call it, after one or more appends.
func (w *Waker) Wake() {
	for _, r := range w.routers {
		r.routeTo(r.log.Next())
		r.wake(&r.urgent, true)
		r.wake(&r.due, false)
	}
}

// Trim frees the routes of entries that have left the log. Appends reuse their room, so only
// stream.Log.TrimBefore calls for it. Any goroutine.
func (w *Waker) Trim() {
	for _, r := range w.routers {
		gone := min(r.log.Oldest(), r.next()) / blockRoutes
		for i := range r.blocks {
			if b := r.blocks[i].Load(); b != nil && b.number < gone {
				r.blocks[i].CompareAndSwap(b, nil)
			}
		}
	}
}

// wake clears mask, and wakes the loops whose bits were set. Unless urgent is true, it leaves
// out those that sleep until their next flush.
func (r *router) wake(mask *atomic.Uint64, urgent bool) {
	if mask.Load() == 0 {
		return
	}
	for due := mask.Swap(0); due != 0; due &= due - 1 {
		t := &r.loops[bits.TrailingZeros64(due)]
		if t.active.Load() && (urgent || !t.sleep.skipsWake(t.lp)) {
			t.lp.Wake()
		}
	}
}

const (
	routerSets  = 64 // one bit each in a mask
	blockRoutes = 64
	routeKeys   = 3 // if more of an event's keys are indexed, loops hash it again
)

// router follows the log for up to 64 sets. It hashes each entry's keys once and records which
// sets have a subscription indexed under one of them, and so may match the entry. Sets read the
// records without a lock.
type router struct {
	// Immutable after construction.
	log    *stream.Log
	loops  []wakeTarget // in the order of their bits
	all    uint64
	blocks []atomic.Pointer[routeBlock] // a ring buffer that covers the log's window

	// Guarded by mu.
	mu       sync.Mutex
	byKey    map[uint64]uint64 // the sets that have indexed a key
	scanning uint64            // the sets with a selector that has no keys
	keys     []uint64          // scratch
	entries  int               // routed since all sets were due
	bytes    int64             // likewise

	// Atomic.
	routed atomic.Uint64 // routes before this position are final
	due    atomic.Uint64 // the sets to wake; updated before routed
	urgent atomic.Uint64 // likewise, even if they sleep until their next flush
}

// wakeTarget is what a router needs to decide whether to wake one loop.
type wakeTarget struct {
	lp     *loop.Loop
	active *atomic.Bool // matcher.active
	sleep  *flushSleep
}

// routeBlock holds the routes of consecutive entries. Each is written once.
type routeBlock struct {
	number stream.Pos    // position / blockRoutes
	sets   atomic.Uint64 // union of the routes' sets
	routes [blockRoutes]route
	before [blockRoutes + 1]int64 // bytes of the block's entries before each
}

// route says which sets have indexed an entry's keys, and which keys those are.
type route struct {
	sets  uint64
	count int // above routeKeys if keys is incomplete
	keys  [routeKeys]uint64
}

// AppendKeys lets a route stand in for its event in Index.Lookup.
func (t *route) AppendKeys(dst []uint64) []uint64 { return append(dst, t.keys[:t.count]...) }

func newRouter(sets []*Set) *router {
	r := &router{log: sets[0].log, byKey: map[uint64]uint64{}}
	entries, _ := r.log.Capacity()
	r.blocks = make([]atomic.Pointer[routeBlock], entries/blockRoutes+2)
	r.routed.Store(uint64(r.log.Next()))
	for i, s := range sets {
		s.matcher.router, s.matcher.bit = r, 1<<i
		r.all |= s.matcher.bit
		r.loops = append(r.loops, wakeTarget{s.lp, &s.matcher.active, &s.scheduler.sleep})
	}
	return r
}

func (r *router) next() stream.Pos { return stream.Pos(r.routed.Load()) }

func (r *router) slot(p stream.Pos) *atomic.Pointer[routeBlock] {
	return &r.blocks[p/blockRoutes%stream.Pos(len(r.blocks))]
}

// block returns the block of p, or nil if it is not held.
func (r *router) block(p stream.Pos) *routeBlock {
	if b := r.slot(p).Load(); b != nil && b.number == p/blockRoutes {
		return b
	}
	return nil
}

func blockEnd(p stream.Pos) stream.Pos { return p - p%blockRoutes + blockRoutes }

// routeTo routes the entries before end, holding the lock for one block at a time.
func (r *router) routeTo(end stream.Pos) {
	for r.next() < end {
		r.mu.Lock()
		if p := r.next(); p < end {
			r.routeLocked(p, min(r.log.Next(), blockEnd(p)))
		}
		r.mu.Unlock()
	}
}

// routeLocked routes [p, end), which lie in one block.
func (r *router) routeLocked(p, end stream.Pos) {
	b := r.block(p)
	if b == nil {
		b = &routeBlock{number: p / blockRoutes}
		r.slot(p).Store(b)
	}
	var sets, urgent uint64
	for ; p < end; p++ {
		i := p % blockRoutes
		// If the entry is gone or its event panics, each set finds that out itself.
		b.routes[i] = route{sets: r.all, count: routeKeys + 1}
		var size int64
		isUrgent := true
		if e, err := r.log.At(p); err == nil {
			size = int64(e.SizeBytes)
			isUrgent = e.Urgent
			r.findLocked(e.Event, &b.routes[i])
		}
		if isUrgent {
			urgent |= b.routes[i].sets | r.scanning
		}
		b.before[i+1] = b.before[i] + size
		sets |= b.routes[i].sets
		r.entries++
		r.bytes += size
	}
	b.sets.Or(sets)
	// Loops without a match must be woken now and then too, so that their cursors in the log
	// advance. Publishers wait for the slowest loop's cursor, and members that are catching up
	// need to skip the entries that they do not select.
	if entries, bytes := r.log.Capacity(); r.entries >= entries/skipShare || r.bytes >= bytes/skipShare {
		urgent = r.all
		r.entries, r.bytes = 0, 0
	}
	if urgent != 0 {
		r.urgent.Or(urgent)
	}
	r.due.Or(sets | r.scanning)
	r.routed.Store(uint64(end))
}

// findLocked stores the route of ev in dst, unless ev panics.
func (r *router) findLocked(ev stream.Event, dst *route) {
	defer func() { _ = recover() }()
	var t route
	r.keys = r.keys[:0]
	if len(r.byKey) > 0 {
		r.keys = ev.AppendKeys(r.keys)
	}
	for _, k := range r.keys {
		if sets := r.byKey[k]; sets != 0 {
			if t.count < routeKeys {
				t.keys[t.count] = k
			}
			t.sets |= sets
			t.count++
		}
	}
	*dst = t
}
