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
//   - index holds exactly the subscriptions of the groups and the parked ones, and the router knows its keys.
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
	active     atomic.Bool   // the loop has subscriptions, so an append must wake it
	activeSets *atomic.Int32 // how many of the Waker's sets are active; nil without a Waker
	reached    atomic.Uint64 // copy of cursor for other goroutines
	passed     atomic.Int64  // total size of the entries before the cursor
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
	if mt.active.Swap(false) && mt.activeSets != nil {
		mt.activeSets.Add(-1)
	}
	mt.reached.Store(^uint64(0))
}

// step is the state of one step of matching, which is one call of Set.matchNew. The
// scheduler reads it to decide when a batch is due.
type step struct {
	began          time.Time
	since          time.Time // when the step's entries were appended, at the earliest
	bytes          int64     // of the log, before the entry that is being matched
	held           int       // members whose groups have been given a timer in this step
	loops          int       // that have subscribers, including this one
	publishersWait bool      // see Set.PublishersWait

	// Of the entry that is being matched.
	arrival time.Time // at the relay
	noisy   bool      // it comes from a noisy publisher; see Set.IsFlood
}

// beginStep starts a step of matching, for entries that have been in the log since since.
func (mt *matcher) beginStep(now, since time.Time, publishersWait bool) {
	mt.step = step{began: now, since: since, bytes: mt.passed.Load(), loops: 1 + mt.otherActiveSets(), publishersWait: publishersWait}
}

// endStep records that the entries before p have been matched.
func (mt *matcher) endStep(p stream.Pos) {
	mt.passed.Store(mt.step.bytes)
	mt.setCursor(p)
}

// lookup returns the subscriptions that may match e. If the event panics when asked for its
// keys, it returns only those that are tried on every event.
func (mt *matcher) lookup(e *stream.Entry) (candidates []groupSub) {
	defer func() {
		if r := recover(); r != nil {
			mt.lp.CountPanic(r)
			candidates = mt.index.found
		}
	}()
	return mt.candidates(e)
}

// activate makes the loop follow the log, and returns the position from which a subscription
// that is registered now gets live entries. It sets the active flag before it reads that
// position. So whoever appends an entry that is too late for the replay sees the flag, and
// wakes the loop.
func (mt *matcher) activate() stream.Pos {
	if mt.active.Load() {
		return mt.log.Next()
	}
	mt.active.Store(true)
	if mt.activeSets != nil {
		mt.activeSets.Add(1)
	}
	next := mt.log.Next()
	mt.passed.Store(mt.log.TotalBytes())
	mt.setCursor(next)
	return next
}

func (mt *matcher) setCursor(p stream.Pos) {
	mt.cursor = p
	mt.reached.Store(uint64(p))
}

// otherActiveSets returns how many other loops of the same Waker have subscribers.
func (mt *matcher) otherActiveSets() int {
	if mt.activeSets == nil {
		return 0
	}
	return max(int(mt.activeSets.Load())-1, 0)
}

// hasUnmatched reports whether the log has entries to match.
func (mt *matcher) hasUnmatched() bool { return mt.active.Load() && mt.log.Next() != mt.cursor }

// skip returns the first position in [p, end) that a group may select, or else end, and the
// total size of the entries that it skipped. It does not read the entries, but relies on the
// router, which records for each block of entries which loops may match them. A block without a
// match for this loop is passed in one step. Nothing is skipped where there is no such record,
// or if some selector must be tried on every event.
func (mt *matcher) skip(p, end stream.Pos) (_ stream.Pos, bytes int64) {
	for p < end && len(mt.index.scan) == 0 {
		b := mt.routesAt(p)
		if b == nil {
			break
		}
		from, stop := p, min(end, blockEnd(p), mt.router.next())
		if b.sets.Load()&mt.bit == 0 {
			p = stop
		}
		for p < stop && b.routes[p%blockRoutes].sets&mt.bit == 0 {
			p++
		}
		i := from % blockRoutes
		bytes += b.before[i+p-from] - b.before[i]
		if p < stop {
			break
		}
	}
	return p, bytes
}

// routesAt returns the router's block that records which loops may match the entry at p. p must
// be below the log's next position. It returns nil if there is no usable record, so that the
// set has to look at the entry itself.
func (mt *matcher) routesAt(p stream.Pos) *routeBlock {
	if mt.router == nil || p < mt.routedFrom {
		return nil
	}
	mt.router.routeTo(p + 1)
	return mt.router.block(p)
}

// candidates looks e up in the index, with the router's keys where possible.
func (mt *matcher) candidates(e *stream.Entry) []groupSub {
	if len(mt.index.byKey) > 0 {
		i := e.Pos() % blockRoutes
		if b := mt.routesAt(e.Pos()); b != nil && b.routes[i].count <= routeKeys {
			return mt.index.Lookup(&b.routes[i])
		}
	}
	return mt.index.Lookup(e.Event)
}

// announce tells the router, which decides what loops an entry wakes, that a subscription with
// these keys was added to this loop's index or removed from it. Entries that the router has already
// handled were not compared with the added keys, so the matcher must look at those entries itself.
func (mt *matcher) announce(keys []uint64, added bool) {
	r := mt.router
	if r == nil {
		return
	}
	r.mu.Lock()
	r.scanning &^= mt.bit
	if len(mt.index.scan) > 0 {
		r.scanning |= mt.bit
	}
	for _, k := range keys {
		if len(mt.index.byKey[k]) > 0 {
			r.byKey[k] |= mt.bit
			continue
		}
		r.byKey[k] &^= mt.bit
		if r.byKey[k] == 0 {
			delete(r.byKey, k)
		}
	}
	routed := r.next()
	r.mu.Unlock()
	if added {
		mt.routedFrom = routed
		if mt.cursor < routed {
			mt.lp.Wake()
		}
	}
}

// refile may move a subscription that e has missed to other keys. The rest of the current step
// was routed with the old ones, so the new ones must count as added.
func (mt *matcher) refile(c groupSub, e *stream.Entry) {
	it := c.g.indexed[c.sub]
	old := it.keys
	if mt.index.refile(it, e.Event, c.g.subs[c.sub].Selector.Candidates()) {
		mt.announce(it.keys, true)
		mt.announce(old, false)
	}
}

// servedUpTo returns the position before which a live member has been handed every entry that
// it selects.
func (mt *matcher) servedUpTo(m *Member) stream.Pos {
	switch sealed, open := m.unserved(); {
	case len(sealed) > 0:
		return sealed[0].entry.Pos()
	case len(open) > 0:
		return open[0].entry.Pos()
	}
	return mt.cursor
}

// undeliveredFrom returns the first position before h whose entry may still have to be
// delivered to a live member, or h if there is none. It skips the entries that the router has
// ruled out for this loop, because the cursor of a loop that was not woken can be far behind
// without anything being undelivered.
func (mt *matcher) undeliveredFrom(m *Member, h stream.Pos) stream.Pos {
	p, _ := mt.skip(mt.servedUpTo(m), h)
	return p
}

// addMember puts m into a group with the same subscriptions, and reports whether it had to
// create one. Groups with equal subscriptions and compression form a circular list in which
// those with room come first, so only the first one has to be tried.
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
	m.dropParked()
	m.former = nil
	m.forgetPlace()
	g.members = append(g.members, m)
	if !g.hasRoom() {
		mt.groups[g.key] = g.next
	}
	return created
}

// newGroup adds an empty group for the subscriptions of m, whose key is in mt.key.
func (mt *matcher) newGroup(m *Member) *Group {
	g := &Group{key: string(mt.key), coding: m.coding(), subs: slices.Clone(m.subs)}
	for i, sub := range g.subs {
		g.track = g.track || sub.Track
		g.trailer = g.trailer || (sub.Cursor != nil && sub.Cursor.Trailer != 0)
		g.delays = g.delays || sub.DelayMillis > 0
		it := m.former.unpark(sub)
		if it == nil {
			it = mt.index.Add(groupSub{}, sub.Selector.Candidates())
			mt.announce(it.keys, true)
		}
		it.value = groupSub{g, uint16(i)}
		g.indexed = append(g.indexed, it)
	}
	mt.groupCount++
	mt.linkFirst(g)
	return g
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
	mt.unindex(g.indexed...)
}

// unindex removes items from the index. It skips nil.
func (mt *matcher) unindex(items ...*IndexItem[groupSub]) {
	for _, it := range items {
		if it != nil {
			mt.index.Remove(it)
			mt.announce(it.keys, false)
		}
	}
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
