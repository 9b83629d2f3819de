package listing

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/control"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

const (
	// passGap is the least time between two passes over the sessions whose questions have
	// changed, so that a burst of questions is sent in batches.
	passGap = 2 * time.Millisecond
	// After a round of snapshots of the session list, the next round waits for snapshotGap. If the
	// round was expensive, it waits snapshotPauseFactor times as long as scanning or copying the
	// rows took, which bounds the CPU time spent on snapshots. All watchers that ask meanwhile
	// share the next round (R1128).
	snapshotGap         = 20 * time.Millisecond
	snapshotPauseFactor = 4
	// postingsIdle is how long after the last snapshot the tables keep their inverted indexes
	// (postings), which only snapshots use.
	postingsIdle = 30 * time.Second
	// startsAtOnce bounds the watches that a loop starts in one callback, so that many viewers
	// who connect together do not block the loop for long.
	startsAtOnce = 128
)

// Watches is the node's state for all watches (subscriptions to the live session list). While there
// are any, one goroutine turns changed sessions into entries of the in-memory log, and answers
// requests for snapshots.
type Watches struct {
	// Immutable after construction.
	hub    *hub.Hub
	store  *store.Store
	router *control.Router
	tick   time.Duration
	wake   chan struct{} // a request has come, or the last watch has ended

	// Atomic.
	count     atomic.Int64
	snapshots atomic.Int64 // begun so far

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	byFleet  map[*hub.Fleet]int64 // how many see only this fleet; for nil, all fleets
	running  bool
	requests []snapshotRequest
	outdated string // see Outage

	// Owned by the goroutine.
	tables     map[*hub.Fleet]*rowTable // of the fleets that are watched
	queue      share.Queue[*rowTable]   // those with work that can be done now
	ahead      []*rowTable              // those with work that must wait for the loops to catch up
	latest     *rowTable                // the one that had the last turn
	coversAll  bool                     // somebody watches all fleets, so a new table must send its first rows
	tickedAt   time.Time                // when a tick last had a change
	snapshotAt time.Time                // the earliest time for the next round
}

// NewWatches returns the watches of a node. tick is the time between two rows of one
// session (R1123).
func NewWatches(h *hub.Hub, s *store.Store, r *control.Router, tick time.Duration) *Watches {
	return &Watches{hub: h, store: s, router: r, tick: tick, wake: make(chan struct{}, 1), byFleet: map[*hub.Fleet]int64{}}
}

// Counts returns the number of watches, and of the snapshots begun so far.
func (t *Watches) Counts() (watches, snapshots int64) { return t.count.Load(), t.snapshots.Load() }

// snapshotRequest is a watcher's request for a snapshot. It is ignored if the watcher's
// generation has changed since, because the watch was then replaced.
type snapshotRequest struct {
	watcher    *Watcher
	generation int
	fleet      *hub.Fleet // nil for all
}

// countWatch adds n watches of a fleet, or of all if f is nil. Any goroutine.
func (t *Watches) countWatch(f *hub.Fleet, n int64) {
	t.mu.Lock()
	t.byFleet[f] += n
	if t.byFleet[f] == 0 {
		delete(t.byFleet, f)
	}
	t.mu.Unlock()
	if t.count.Add(n) == 0 {
		t.signal()
	}
}

func (t *Watches) watched(f *hub.Fleet) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byFleet[f] > 0
}

func (t *Watches) signal() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// requestSnapshot queues a request for a snapshot, which is later sent on the watcher's loop.
// The caller must have called countWatch first. Any goroutine.
func (t *Watches) requestSnapshot(r snapshotRequest) {
	t.mu.Lock()
	t.requests = append(t.requests, r)
	idle := !t.running
	t.running = true
	t.mu.Unlock()
	t.signal()
	if idle {
		go t.serveWatches()
	}
}

// serveWatches runs until nobody watches.
func (t *Watches) serveWatches() {
	t.NoteChanges(true)
	t.dropTables()
	t.tickedAt = time.Time{}
	tick, pauseEnd := time.NewTimer(t.tick), time.NewTimer(time.Until(t.snapshotAt))
	defer tick.Stop()
	defer pauseEnd.Stop()
	always := make(chan struct{})
	close(always)
	var passed, polled <-chan time.Time // nil unless it waits for them
	urgent, left := t.hub.Summaries.UrgentChanges(), false
	for !t.endWatches() {
		var ready <-chan struct{}
		if t.queue.Len() > 0 {
			ready = always
		}
		if polled == nil && len(t.ahead) > 0 {
			polled = time.After(loopPoll)
		}
		select {
		case <-tick.C:
			tick.Reset(t.tick)
			t.beginTick()
			t.dropIdlePostings()
		case <-urgent:
			left = t.takeQuestions()
			urgent, passed = nil, time.After(passGap)
		case <-passed:
			urgent, passed = t.hub.Summaries.UrgentChanges(), nil
			if left {
				urgent = always
			}
		case <-polled:
			polled = nil
			t.pollLoops()
		case <-ready:
			t.takeTurn()
		case <-t.wake:
			pauseEnd.Reset(time.Until(t.snapshotAt))
		case <-pauseEnd.C:
			if t.beginSnapshots() {
				tick.Reset(t.tick)
			}
		}
	}
}

// endWatches reports whether nobody watches. If so, it has freed the tables.
func (t *Watches) endWatches() bool {
	if t.count.Load() > 0 {
		return false
	}
	t.NoteChanges(false)
	t.dropTables()
	t.mu.Lock()
	ended := len(t.requests) == 0 || t.count.Load() == 0
	if ended {
		t.running, t.requests = false, nil
	}
	t.mu.Unlock()
	if !ended {
		t.NoteChanges(true)
	}
	return ended
}

func (t *Watches) dropTables() {
	t.tables, t.queue = map[*hub.Fleet]*rowTable{}, share.Queue[*rowTable]{}
	t.ahead = nil
	t.latest = nil
	t.coversAll = false
}

// followFleets creates a table for each fleet that is watched, and drops the tables of the
// other fleets.
func (t *Watches) followFleets() {
	all := t.watched(nil)
	t.coversAll = t.coversAll && all
	fleets := t.hub.All() // first, so that a name never has two tables
	for f, table := range t.tables {
		if f.HasLeft() {
			t.removeTable(table)
		}
	}
	for _, f := range fleets {
		table := t.tables[f]
		switch {
		case !all && !t.watched(f):
			delete(t.tables, f)
		case table == nil:
			table = &rowTable{fleet: f, rows: map[string]sentRow{}, backlog: backlog{tickDue: true}}
			t.tables[f] = table
			t.enqueue(table)
		}
	}
}

// removeTable takes the rows of a Fleet that has left the hub away from those who watch all fleets (R3573).
func (t *Watches) removeTable(table *rowTable) {
	var list []*stream.Entry
	for name := range table.rows {
		list = table.remove(list, name, false)
	}
	t.appendRows(list)
	delete(t.tables, table.fleet)
	t.advanceRounds(slices.Concat(table.covered, table.asked))
}

// beginTick schedules every table to fetch and send all its pending changes.
func (t *Watches) beginTick() {
	t.followFleets()
	for _, table := range t.tables {
		table.tickDue = true
		t.enqueue(table)
	}
}

func (t *Watches) dropIdlePostings() {
	if time.Since(t.snapshotAt) < postingsIdle {
		return
	}
	for _, table := range t.tables {
		table.entries.DropPostings()
	}
}

// takeQuestions queues row updates for the sessions whose questions to a person have changed. These
// are sent without waiting for the periodic update. It reports whether it had to skip a fleet's row
// table, because that is still busy with earlier such updates or with its first rows.
func (t *Watches) takeQuestions() (left bool) {
	t.followFleets()
	for f, table := range t.tables {
		if len(table.urgent) > 0 || !table.filled {
			left = true
			continue
		}
		table.urgent, _ = f.Summaries.TakeChanges(false)
		t.enqueue(table)
	}
	return left
}

// snapshotRound is the requests for the rows of one fleet, or of all, that share a snapshot.
type snapshotRound struct {
	fleet    *hub.Fleet // nil for all
	requests []snapshotRequest
	behind   int // the tables that have yet to apply the changes from before it
}

// beginSnapshots takes the waiting requests for snapshots of the session list. Each is answered
// once the fleets' row tables that it needs are up to date. If changes are pending and no tick
// (periodic update) has sent any for a whole interval, it also starts a tick early, so that the
// snapshots are fresh, and returns true. Early ticks are rationed this way because a tick visits
// every row.
func (t *Watches) beginSnapshots() (ticked bool) {
	t.mu.Lock()
	requests := t.requests
	t.requests = nil
	t.mu.Unlock()
	if len(requests) == 0 {
		return false
	}
	pause := snapshotGap
	ticked = time.Since(t.tickedAt) >= t.tick && t.hasChanges()
	if ticked {
		t.beginTick()
		var sweeps time.Duration
		for _, table := range t.tables {
			sweeps += table.sweepTime
		}
		pause = max(pause, snapshotPauseFactor*sweeps)
	} else {
		t.followFleets()
	}
	t.snapshotAt = time.Now().Add(pause)
	byFleet := map[*hub.Fleet][]snapshotRequest{}
	for _, r := range requests {
		byFleet[r.fleet] = append(byFleet[r.fleet], r)
	}
	for only, requests := range byFleet {
		round := &snapshotRound{fleet: only, requests: requests}
		for f, table := range t.tables {
			if only == nil || only == f {
				round.behind++
				table.asked = append(table.asked, round)
				t.enqueue(table)
			}
		}
		if round.behind == 0 {
			t.sendSnapshot(round)
		}
	}
	return ticked
}

func (t *Watches) hasChanges() bool {
	for f := range t.tables {
		if f.Summaries.HasChanges() {
			return true
		}
	}
	return false
}

// sendSnapshot sends one snapshot of the session list to all watchers whose requests are in round.
// It runs between updates of the row tables, when those reflect exactly the changes that are in the
// log. So each watcher can continue at the log's next position without missing or repeating a
// change.
func (t *Watches) sendSnapshot(round *snapshotRound) {
	began := time.Now()
	t.coversAll = t.coversAll || round.fleet == nil
	parts, next := t.snapshotOf(round.fleet), t.hub.Events.Next()
	byLoop := map[*loop.Loop][]snapshotRequest{}
	for _, r := range round.requests {
		byLoop[r.watcher.loop] = append(byLoop[r.watcher.loop], r)
	}
	for l, requests := range byLoop {
		for some := range slices.Chunk(requests, startsAtOnce) {
			l.PostOrLater(func() {
				for _, r := range some {
					r.watcher.start(r.generation, parts, next)
				}
			})
		}
	}
	if pauseEnd := time.Now().Add(snapshotPauseFactor * time.Since(began)); pauseEnd.After(t.snapshotAt) {
		t.snapshotAt = pauseEnd
	}
}

// snapshotOf returns the rows of a fleet, or of all if only is nil.
func (t *Watches) snapshotOf(only *hub.Fleet) (parts []*fanout.Snapshot) {
	for _, f := range t.hub.All() {
		if table := t.tables[f]; table != nil && (only == nil || only == f) {
			parts = append(parts, table.entries.Snapshot())
		}
	}
	return parts
}
