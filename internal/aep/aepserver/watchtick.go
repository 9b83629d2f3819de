package aepserver

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// DefaultWatchTick is the time between two rows of one session (R1123).
const DefaultWatchTick = time.Second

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

// watches is the node's state of all watches. While there are any, one goroutine
// turns changed sessions into entries, and answers requests for snapshots.
type watches struct {
	wake chan struct{} // a request has come, or the last watch has ended

	// Atomic.
	count     atomic.Int64
	snapshots atomic.Int64 // begun so far

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	byFleet  map[*hub.Fleet]int64 // how many see only this fleet; for nil, all fleets
	running  bool
	requests []snapshotRequest

	// Owned by the goroutine.
	tables     map[*hub.Fleet]*rowTable // of the fleets that are watched
	coversAll  bool                     // at the last pass, every fleet had a table
	tickedAt   time.Time                // when a tick last had a change
	snapshotAt time.Time                // the earliest time for the next round
}

// snapshotRequest is valid while its watcher has the same generation.
type snapshotRequest struct {
	watcher    *watcher
	generation int
	fleet      *hub.Fleet // nil for all
}

func (s *Surface) watchTick() time.Duration { return cmp.Or(s.cfg.WatchTick, DefaultWatchTick) }

// countWatch adds n watches of a fleet, or of all if f is nil. Any goroutine.
func (t *watches) countWatch(f *hub.Fleet, n int64) {
	t.mu.Lock()
	t.byFleet[f] += n
	t.mu.Unlock()
	if t.count.Add(n) == 0 {
		t.signal()
	}
}

func (t *watches) watched(f *hub.Fleet) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byFleet[f] > 0
}

func (t *watches) signal() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// requestSnapshot has the watcher started on its loop. The watch must be counted
// first. Any goroutine.
func (s *Surface) requestSnapshot(r snapshotRequest) {
	t := &s.watches
	t.mu.Lock()
	t.requests = append(t.requests, r)
	idle := !t.running
	t.running = true
	t.mu.Unlock()
	if t.signal(); idle {
		go s.serveWatches()
	}
}

// serveWatches runs until nobody watches.
func (s *Surface) serveWatches() {
	t := &s.watches
	s.noteChanges(true)
	t.tables, t.coversAll, t.tickedAt = map[*hub.Fleet]*rowTable{}, false, time.Time{}
	tick, rested := time.NewTimer(s.watchTick()), time.NewTimer(time.Until(t.snapshotAt))
	defer tick.Stop()
	defer rested.Stop()
	for !s.endWatches() {
		select {
		case <-tick.C:
			tick.Reset(s.watchTick())
			s.sendChanges(true)
		case <-s.hub.Summaries.UrgentChanges():
			s.sendChanges(false)
			time.Sleep(passGap)
		case <-t.wake:
			rested.Reset(time.Until(t.snapshotAt))
		case <-rested.C:
			if s.sendSnapshots() {
				tick.Reset(s.watchTick())
			}
		}
	}
}

// endWatches reports whether nobody watches. If so, it has freed the tables.
func (s *Surface) endWatches() bool {
	t := &s.watches
	if t.count.Load() > 0 {
		return false
	}
	s.noteChanges(false)
	t.tables, t.coversAll = map[*hub.Fleet]*rowTable{}, false
	t.mu.Lock()
	ended := len(t.requests) == 0 || t.count.Load() == 0
	if ended {
		t.running, t.requests = false, nil
	}
	t.mu.Unlock()
	if !ended {
		s.noteChanges(true)
	}
	return ended
}

// sendChanges brings the tables up to date, and appends the changes to the live
// window: all of them on a tick, otherwise only those of questions.
func (s *Surface) sendChanges(tick bool) {
	t := &s.watches
	var list []*stream.Entry
	all := t.watched(nil)
	for _, f := range s.hub.All() {
		table := t.tables[f]
		if !all && !t.watched(f) {
			delete(t.tables, f)
			continue
		}
		switch names, incomplete := f.Summaries.TakeChanges(tick || table == nil); {
		case table == nil:
			table = &rowTable{rows: map[string]sentRow{}}
			t.tables[f] = table
			if added := table.replace(nil, s.rowsOf(f)); t.coversAll { // otherwise nobody follows f yet
				list = append(list, added...)
			}
		case incomplete:
			list = table.replace(list, s.rowsOf(f))
		default:
			list = table.update(list, s, f, names, !tick)
		}
	}
	if t.coversAll = all; tick && len(list) > 0 {
		t.tickedAt = time.Now()
	}
	for len(list) > 0 && !s.store.IsShut() {
		list = s.store.AppendRows(list)
		if s.store.Ring(); len(list) > 0 {
			time.Sleep(passGap) // for the loops to make room
		}
	}
}

// sendSnapshots answers the requests. If no tick has had a change for a tick's
// time, it begins with one, so that the snapshots are fresh, and reports that.
func (s *Surface) sendSnapshots() (ticked bool) {
	t, began := &s.watches, time.Now()
	t.mu.Lock()
	requests := t.requests
	t.requests = nil
	t.mu.Unlock()
	if len(requests) == 0 {
		return false
	}
	ticked = began.Sub(t.tickedAt) >= s.watchTick()
	s.sendChanges(ticked)
	type start struct {
		snapshotRequest
		parts []*fanout.Snapshot
	}
	next, byFleet, byLoop := s.cfg.Events.Next(), map[*hub.Fleet][]*fanout.Snapshot{}, map[*worker][]start{}
	for _, r := range requests {
		if byFleet[r.fleet] == nil {
			byFleet[r.fleet] = s.snapshotOf(r.fleet)
		}
		byLoop[r.watcher.w] = append(byLoop[r.watcher.w], start{r, byFleet[r.fleet]})
	}
	for w, starts := range byLoop {
		for some := range slices.Chunk(starts, startsAtOnce) {
			w.Loop().PostOrLater(func() {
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
func (s *Surface) snapshotOf(only *hub.Fleet) (parts []*fanout.Snapshot) {
	for _, f := range s.hub.All() {
		if table := s.watches.tables[f]; table != nil && (only == nil || only == f) {
			parts = append(parts, table.current())
		}
	}
	return parts
}
