package listing

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/control"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
)

const (
	// passGap is the least time between passes, so that a flood of questions is sent
	// in batches.
	passGap = 2 * time.Millisecond
	// After a round of snapshots, the next waits for snapshotGap, or for snapshotRest
	// times as long as the round took. Those who ask meanwhile share it (R1128).
	snapshotGap  = 20 * time.Millisecond
	snapshotRest = 4
	// startsAtOnce bounds the watches that a loop starts in one call.
	startsAtOnce = 128
)

// Watches is the node's state of all watches. While there are any, one goroutine
// turns changed sessions into entries, and answers requests for snapshots.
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
	coversAll  bool                     // at the last pass, every fleet had a table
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

// snapshotRequest is valid while its watcher has the same generation.
type snapshotRequest struct {
	watcher    *Watcher
	generation int
	fleet      *hub.Fleet // nil for all
}

// countWatch adds n watches of a fleet, or of all if f is nil. Any goroutine.
func (t *Watches) countWatch(f *hub.Fleet, n int64) {
	t.mu.Lock()
	t.byFleet[f] += n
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

// requestSnapshot has the watcher started on its loop. The watch must be counted
// first. Any goroutine.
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
	t.tables, t.coversAll, t.tickedAt = map[*hub.Fleet]*rowTable{}, false, time.Time{}
	tick, rested := time.NewTimer(t.tick), time.NewTimer(time.Until(t.snapshotAt))
	defer tick.Stop()
	defer rested.Stop()
	for !t.endWatches() {
		select {
		case <-tick.C:
			tick.Reset(t.tick)
			t.sendChanges(true)
		case <-t.hub.Summaries.UrgentChanges():
			t.sendChanges(false)
			time.Sleep(passGap)
		case <-t.wake:
			rested.Reset(time.Until(t.snapshotAt))
		case <-rested.C:
			if t.sendSnapshots() {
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
	t.tables, t.coversAll = map[*hub.Fleet]*rowTable{}, false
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

// sendChanges brings the tables up to date, and appends the changes to the live
// window: all of them on a tick, otherwise only those of questions.
func (t *Watches) sendChanges(tick bool) {
	var list []*stream.Entry
	all := t.watched(nil)
	for _, f := range t.hub.All() {
		table := t.tables[f]
		if !all && !t.watched(f) {
			delete(t.tables, f)
			continue
		}
		switch names, incomplete := f.Summaries.TakeChanges(tick || table == nil); {
		case table == nil:
			table = &rowTable{rows: map[string]sentRow{}}
			t.tables[f] = table
			if added := table.replace(nil, t.RowsOf(f)); t.coversAll { // otherwise nobody follows f yet
				list = append(list, added...)
			}
		case incomplete:
			list = table.replace(list, t.RowsOf(f))
		default:
			list = table.update(list, t, f, names, !tick)
		}
	}
	t.coversAll = all
	if tick && len(list) > 0 {
		t.tickedAt = time.Now()
	}
	for len(list) > 0 && !t.store.IsShut() {
		list = t.store.AppendRows(list)
		t.store.Ring()
		if len(list) > 0 {
			time.Sleep(passGap) // for the loops to make room
		}
	}
}

// sendSnapshots answers the requests. If no tick has had a change for a tick's
// time, it begins with one, so that the snapshots are fresh, and reports that.
func (t *Watches) sendSnapshots() (ticked bool) {
	began := time.Now()
	t.mu.Lock()
	requests := t.requests
	t.requests = nil
	t.mu.Unlock()
	if len(requests) == 0 {
		return false
	}
	ticked = began.Sub(t.tickedAt) >= t.tick
	t.sendChanges(ticked)
	type start struct {
		snapshotRequest
		parts []*fanout.Snapshot
	}
	next, byFleet, byLoop := t.hub.Events.Next(), map[*hub.Fleet][]*fanout.Snapshot{}, map[*loop.Loop][]start{}
	for _, r := range requests {
		if byFleet[r.fleet] == nil {
			byFleet[r.fleet] = t.snapshotOf(r.fleet)
		}
		byLoop[r.watcher.loop] = append(byLoop[r.watcher.loop], start{r, byFleet[r.fleet]})
	}
	for l, starts := range byLoop {
		for some := range slices.Chunk(starts, startsAtOnce) {
			l.PostOrLater(func() {
				for _, r := range some {
					r.watcher.start(r.generation, r.parts, next)
				}
			})
		}
	}
	t.snapshotAt = time.Now().Add(max(snapshotGap, snapshotRest*time.Since(began)))
	return ticked
}

// snapshotOf returns the rows of a fleet, or of all if only is nil.
func (t *Watches) snapshotOf(only *hub.Fleet) (parts []*fanout.Snapshot) {
	for _, f := range t.hub.All() {
		if table := t.tables[f]; table != nil && (only == nil || only == f) {
			parts = append(parts, table.current())
		}
	}
	return parts
}
