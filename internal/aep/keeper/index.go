package keeper

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
)

// walkStep is how many questions a walk visits before it lets go of the lock, which the loops take.
const walkStep = 128

// question is what a node remembers of a record that is live, or owes events.
type question struct {
	// Immutable after construction.
	id, nonce string
	fleet     *hub.Fleet

	publishing chanlock.Mutex // keeps this node's events in order

	// Guarded by Keeper.mu.
	revision    uint64 // 0 while the index is loaded again
	state       State
	isDeleted   bool
	done        progress // also written only under publishing
	recent      *Record  // while it owes events; see guess
	unpublished *Record  // see publishSoon
	waiters     waiterSet
	timer       *time.Timer
	due         time.Time // of timer; zero after it has fired
	takeOverAt  time.Time // before this, the events of the latest change are left to its writer
	isQueued    bool
	lacksCard   bool
	shownAgain  time.Time     // when its card was last published again
	showPause   time.Duration // before the next time
}

// progress is what this node has stored for a record.
type progress struct {
	sent     stage
	isPurged bool
}

// follow keeps the index up to date until ctx ends.
func (k *Keeper) follow(ctx context.Context) {
	for pause := minPause; ctx.Err() == nil; pause = min(2*pause, maxPause) {
		k.beginLoading()
		err := k.records.Follow(ctx, k.indexStored, func() {
			pause = minPause
			k.endLoading(nil)
			k.addChore(chore{})
		})
		if ctx.Err() == nil {
			k.endLoading(fmt.Errorf("cannot follow the kept questions: %w", err))
			sleep(ctx, pause)
		}
	}
}

// beginLoading keeps the questions for the time being, so that their rows stay connected.
func (k *Keeper) beginLoading() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, q := range k.live {
		q.revision = 0
	}
	if !k.isLoading {
		k.isLoading = true
		k.loaded = make(chan struct{})
	}
}

func (k *Keeper) endLoading(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.failure = err
	if k.isLoading {
		k.isLoading = false
		close(k.loaded)
	}
	if err != nil && len(k.live) > 0 {
		k.warn("kept questions may expire late, and wake their workers late", err)
	}
	for _, q := range k.live {
		if err == nil && q.revision == 0 {
			k.dropLocked(q)
		}
	}
}

func (k *Keeper) indexStored(s history.Stored) {
	if k.isErased(s) { // its write has raced with the erasure
		k.addChore(chore{fleet: s.Fleet})
		return
	}
	k.mu.Lock()
	q := k.live[s.ID]
	isKnown := q != nil && q.revision >= s.Revision
	if q != nil && !isKnown && !s.Live {
		k.dropLocked(q)
	}
	k.mu.Unlock()
	if isKnown || !s.Live {
		return
	}
	r, err := Decode(s)
	if err != nil {
		k.warn("skipping a kept question", err)
		return
	}
	k.index(r)
}

// index notes a version of a record, unless it knows a later one. An old version of a record
// that has left the index can come back, and leaves again when it is next read.
func (k *Keeper) index(r *Record) {
	isNeeded := r.isLive() || r.owesEvents()
	var f *hub.Fleet
	if isNeeded && r.era >= k.eraOf(r.Fleet) {
		f = k.hub.StoredFleet(r.Fleet)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	q := k.live[r.ID]
	if q != nil && q.revision >= r.revision {
		return
	}
	if q != nil && (f != q.fleet || q.nonce != r.Nonce) {
		k.dropLocked(q)
		q = nil
	}
	if f == nil || f.Erased() || k.life.Err() != nil {
		return
	}
	if q == nil {
		q = k.addLocked(f, r)
	}
	if q.state != r.State || q.isDeleted != r.Deleted {
		q.takeOverAt = time.Now().Add(takeOverAfter)
	}
	q.revision = r.revision
	q.isDeleted = r.Deleted
	q.recent = nil
	if r.owesEvents() {
		q.recent = r.clone()
	}
	k.setStateLocked(q, r.State)
	k.scheduleLocked(q, nextReview(r))
	if k.isLoading && (r.owesEvents() || r.Boot != k.store.Boot()) {
		q.takeOverAt = time.Time{}
		k.enqueueLocked(q)
	}
}

func (k *Keeper) addLocked(f *hub.Fleet, r *Record) *question {
	q := &question{id: r.ID, nonce: r.Nonce, fleet: f}
	k.live[q.id] = q
	f.Summaries.SetClaimed(r.OwnSession(), true)
	if k.sweeper == nil {
		k.sweeper = time.AfterFunc(sweepEvery, k.sweep)
	}
	return q
}

func (k *Keeper) dropLocked(q *question) {
	delete(k.live, q.id)
	k.setStateLocked(q, "")
	q.timer.Stop()
	q.fleet.Summaries.SetClaimed(sessionOf(q.id), false)
}

// setStateLocked keeps the counts, and wakes the waiters of a question that is not open.
func (k *Keeper) setStateLocked(q *question, s State) {
	k.countLocked(q.fleet.Name, func(c *counts) {
		c.add(q.state, -1)
		c.add(s, 1)
	})
	q.state = s
	if s != Open {
		k.wakeAllLocked(q.waiters)
	}
}

// find returns nil if a record is not in the index.
func (k *Keeper) find(id string) *question {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.live[id]
}

// walkLocked yields each question. It releases the lock in between, so a question that comes or
// goes meanwhile may be left out.
func (k *Keeper) walkLocked(yield func(*question) bool) {
	n := 0
	for _, q := range k.live {
		if !yield(q) {
			return
		}
		n++
		if n%walkStep == 0 {
			k.mu.Unlock()
			runtime.Gosched()
			k.mu.Lock()
		}
	}
}
