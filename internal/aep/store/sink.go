package store

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

const (
	// resetTimeout bounds the wait for a loop that may have stopped.
	resetTimeout = 5 * time.Second
	// indexSampling is the number of batches between readings of the index's size.
	indexSampling = 256
)

// sink applies the history to the surface's memory (R801). Owned by the journal.
type sink struct {
	hub.Checkpoint
	s        *Store
	j        *history.Journal
	scanner  aep.Scanner
	lastLoss stream.Pos // where events of the history were last missing, or 0
	applied  int        // batches
	state    history.State
	dropped  map[string]uint64 // each fleet's latest lost batch that its summaries know of
	// lacksStart says that the summaries begin with a trimmed log, until the next record.
	lacksStart  bool
	upkeep      upkeep
	salvaged    func()         // loads what was intact in a damaged checkpoint, or nil
	lasting     []history.Item // from Keep, until the next Reset
	hasRecord   bool           // a stored one has been applied since the last Reset
	lacksTotals bool           // the checkpoint lacks some totals of usage that the log may have
	// adopted has, for each fleet, the last mark of another relay whose totals were taken.
	adopted map[string]uint64
}

// applied is the place of the last event that the sink has ingested. Rows in the live
// window take it, which keeps the window in the order of places.
type applied struct {
	mu    chanlock.Mutex // held while either appends; never taken on a loop
	place history.Cursor
}

// Reset implements history.Sink. Peers end first, and no new ones are admitted
// until Restored, or they would receive the read-back as live events.
func (k *sink) Reset(state history.State) {
	k.s.restoring.Store(true)
	k.endPeers(func(*auth.Grant, bool) bool { return true })
	k.reopenTotals(state)
	k.s.hub.DropSessions()
	k.s.hub.Summaries.SetHistoryBytes(cmp.Or(state.MaxBytes, 1<<30))
	k.s.hub.Summaries.Begin(0, state.MaxAge)
	k.s.archive.Store(nil)
	k.state, k.lacksStart = state, state.Drops.Common(state.First) > 0
	k.s.setBoot(state.Boot)
	k.s.applied.mu.Lock()
	k.s.window.Store(&window{k.s.hub.Events.Next(), state.Start()})
	k.s.applied.place = state.Start()
	k.s.applied.mu.Unlock()
	k.lastLoss = 0
	if k.lacksStart {
		k.noteLoss()
	}
	k.dropped = map[string]uint64{}
	k.eachDrop(func(f *hub.Fleet, drop history.Drop) {
		k.dropped[f.Name] = drop.Batch
		f.Buffers.NoteLoss(k.s.hub.Events.Next())
	})
	k.noteLackingStarts()
}

// eachDrop visits the fleets that had lost batches when the read-back began.
func (k *sink) eachDrop(visit func(*hub.Fleet, history.Drop)) {
	if k.state.Drops == nil {
		return
	}
	for name, drop := range k.state.Drops.Fleets {
		visit(k.s.hub.StoredFleet(name), drop)
	}
}

// noteLackingStarts tells empty summaries what retention has removed (R1607).
func (k *sink) noteLackingStarts() {
	if k.lacksStart {
		k.s.hub.Summaries.NoteLoss(summary.Place{}, time.Now().UnixMilli())
	}
	k.eachDrop(func(f *hub.Fleet, drop history.Drop) { f.Summaries.NoteLoss(summary.Place{}, drop.Millis) })
}

// Dropped implements history.Sink (R1815). The peers that read those fleets end as after a
// reset, and learn what they have missed when they resume.
func (k *sink) Dropped(end history.Cursor, fleets map[string]history.Drop) {
	k.noteDroppedTotals(fleets)
	for name, drop := range fleets {
		if drop.Batch <= k.dropped[name] {
			continue
		}
		k.dropped[name] = drop.Batch
		f := k.fleet(name)
		f.Summaries.NoteLoss(summary.Place{Batch: drop.Batch, Index: math.MaxUint32}, drop.Millis)
		f.Buffers.NoteLoss(k.s.hub.Events.Next())
	}
	k.s.window.Store(&window{k.s.hub.Events.Next(), end})
	if k.s.restoring.Load() {
		return
	}
	k.endPeers(func(g *auth.Grant, _ bool) bool {
		_, lost := fleets[g.Fleet]
		return lost || g.AllFleets
	})
}

// Skipped implements history.Sink. Readers with a cursor are ended before any later
// event. When they resume, they meet the damage in the log and get its gap (R832).
func (k *sink) Skipped(end history.Cursor) {
	k.s.hub.Usage.NoteLoss("", end.Batch, func() int64 { return cmp.Or(end.Time, time.Now().UnixMilli()) })
	k.s.hub.Summaries.NoteLoss(summary.PlaceOf(end), end.Time)
	k.noteLoss()
	k.s.window.Store(&window{k.s.hub.Events.Next(), end})
	if !k.s.restoring.Load() {
		k.endPeers(func(_ *auth.Grant, hasCursor bool) bool { return hasCursor })
	}
}

// noteLoss makes replays from the buffers mark the loss (R817).
func (k *sink) noteLoss() {
	k.lastLoss = k.s.hub.Events.Next()
	for _, f := range k.s.hub.All() {
		f.Buffers.NoteLoss(k.lastLoss)
	}
}

// Restored implements history.Sink.
func (k *sink) Restored() {
	k.s.hub.Usage.Recounted()
	k.lacksStart = false
	k.s.restoring.Store(false)
}

// endPeers ends some streams and sockets, and waits for that.
func (k *sink) endPeers(which PeerChoice) {
	for _, w := range k.s.workers {
		if w.Conns() == 0 {
			continue
		}
		ended := make(chan struct{})
		w.Loop().PostOrLater(func() { k.s.hooks.EndPeers(w.Worker, which, func() { close(ended) }) })
		select {
		case <-ended:
		case <-time.After(resetTimeout):
		}
	}
}

// Apply implements history.Sink.
func (k *sink) Apply(ctx context.Context, records []history.Record) {
	if !records[0].InCommit {
		defer k.s.Ring()
	}
	k.s.applied.mu.Lock()
	defer k.s.applied.mu.Unlock()
	k.applied++
	if k.applied%indexSampling == 0 {
		k.s.hub.Summaries.SetIndexBytes(k.j.IndexBytes())
	}
	if k.lacksStart && records[0].After.Time != 0 {
		k.lacksStart = false
		k.s.hub.Summaries.NoteLoss(summary.Place{}, records[0].After.Time)
	}
	var f *hub.Fleet
	for i := range records {
		r := &records[i]
		if !k.hasRecord && r.Kind != history.KindTransient {
			k.hasRecord = true
			k.s.hub.Usage.Begin(func() int64 { return r.After.Time })
		}
		if f == nil || f.Name != r.Fleet {
			f = k.fleet(r.Fleet)
			f.TakePlace()
			if r.Parsed == nil && !k.s.restoring.Load() { // another node's
				k.s.gates.notePublisher(f)
			}
		}
		if r.Kind == history.KindDelete {
			k.checkErased(f, r)
			k.s.hub.DropSession(f, r.Session, summary.PlaceOf(r.After))
			continue
		}
		ev, err := entry.ParseRecord(&k.scanner, r)
		if err != nil {
			k.logSkipped(r, err)
			k.Skipped(r.After)
			continue
		}
		if f.NumberedTwice(ev) {
			continue
		}
		if r.Kind == history.KindEvent {
			k.s.recallWithTwin(f, ev)
		}
		e := f.Key.StoredEntry(ev, r.After, r.Waited)
		for !k.s.ingestKeyed(f, e, entry.DedupeKey(ev), r.Stamp) {
			if !k.awaitRoom(ctx) {
				return
			}
		}
		k.s.applied.place = r.After
	}
}

// Committed implements history.CommitSink. A loop wakes once for a commit's events and
// acknowledgements, however many fleets they belong to.
func (k *sink) Committed() {
	k.s.Ring()
	for _, w := range k.s.workers {
		w.postResults()
	}
}

func (k *sink) fleet(name string) *hub.Fleet {
	f := k.s.hub.StoredFleet(name)
	f.Buffers.NoteLoss(k.lastLoss) // the fleet may be newer than the loss
	f.Buffers.ExpectRewinds()      // R855
	return f
}

func (k *sink) logSkipped(r *history.Record, err error) {
	if skipped, ok := k.s.lines.Allow(time.Now()); ok {
		k.s.hub.Log.Error("skipping an invalid event in the history", "error", err,
			"session", termsafe.ForLog(r.Session), "fleet", termsafe.ForLog(r.Fleet), "lines_left_out", skipped)
	}
}

// awaitRoom waits until the loops may have caught up. It returns false if ctx ends.
func (k *sink) awaitRoom(ctx context.Context) bool {
	k.s.Ring()
	select {
	case <-k.s.progress:
	case <-time.After(roomRetry):
	case <-ctx.Done():
		return false
	}
	return true
}
