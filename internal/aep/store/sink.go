package store

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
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
	// lacksStart says that the summaries begin with a trimmed log, until the next record.
	lacksStart bool
	upkeep     upkeep
	salvaged   func() // loads what was intact in a damaged checkpoint, or nil
}

// applied is the place of the last event that the sink has ingested. Rows in the live
// window take it, which keeps the window in the order of places.
type applied struct {
	mu    sync.Mutex // held while either appends; never taken on a loop
	place history.Cursor
}

// Reset implements history.Sink. Peers end first, and no new ones are admitted
// until Restored, or they would receive the read-back as live events.
func (k *sink) Reset(state history.State) {
	k.s.restoring.Store(true)
	for _, w := range k.s.workers {
		if w.Conns() > 0 {
			k.endPeers(w, false)
		}
	}
	k.s.hub.DropSessions()
	k.s.hub.Summaries.SetHistoryBytes(cmp.Or(state.MaxBytes, 1<<30))
	k.s.hub.Summaries.Begin(0, state.MaxAge)
	k.s.archive.Store(nil)
	k.state, k.lacksStart = state, state.First > 1
	k.s.setBoot(state.Boot)
	k.s.applied.mu.Lock()
	k.s.window.Store(&window{k.s.hub.Events.Next(), state.Start()})
	k.s.applied.place = state.Start()
	k.s.applied.mu.Unlock()
	k.lastLoss = 0
	if state.First > 1 { // retention has removed batches
		k.noteLoss()
		k.s.hub.Summaries.NoteLoss(summary.Place{}, time.Now().UnixMilli())
	}
}

// Skipped implements history.Sink. Readers with a cursor are ended before any later
// event. When they resume, they meet the damage in the log and get its gap (R832).
func (k *sink) Skipped(end history.Cursor) {
	k.s.hub.Summaries.NoteLoss(summary.PlaceOf(end), end.Time)
	k.noteLoss()
	k.s.window.Store(&window{k.s.hub.Events.Next(), end})
	for _, w := range k.s.workers {
		if !k.s.restoring.Load() && w.Conns() > 0 {
			k.endPeers(w, true)
		}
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
	k.lacksStart = false
	k.s.restoring.Store(false)
}

// endPeers ends the streams and sockets on w's loop, and waits for that.
func (k *sink) endPeers(w *Worker, onlyWithCursor bool) {
	ended := make(chan struct{})
	w.Loop().PostOrLater(func() { k.s.hooks.EndPeers(w.Worker, onlyWithCursor, func() { close(ended) }) })
	select {
	case <-ended:
	case <-time.After(resetTimeout):
	}
}

// Apply implements history.Sink.
func (k *sink) Apply(ctx context.Context, records []history.Record) {
	defer k.s.Ring()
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
		if f == nil || f.Name != r.Fleet {
			f = k.fleet(r.Fleet)
			if r.Parsed == nil && !k.s.restoring.Load() { // another node's
				k.s.gates.notePublisher(f)
			}
		}
		if r.Kind == history.KindDelete {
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
			k.s.recall(f, r.Session)
		}
		e := f.Key.StoredEntry(ev, r.After)
		for !k.s.ingestKeyed(f, e, entry.DedupeKey(ev), r.Stamped) {
			if !k.awaitRoom(ctx) {
				return
			}
		}
		k.s.applied.place = r.After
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
