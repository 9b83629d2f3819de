package aepserver

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

const (
	// reasonReset ends streams and sockets before the history is read back.
	reasonReset     = "history-reset"
	restoringReason = "the relay is reading its history back"
	// resetTimeout bounds the wait for a loop that may have stopped.
	resetTimeout = 5 * time.Second
	// indexSampling is the number of batches between readings of the index's size.
	indexSampling = 256
)

// sink applies the history to the surface's memory (R801). Owned by the journal.
type sink struct {
	s        *Surface
	scanner  aep.Scanner
	lastLoss stream.Pos // where events of the history were last missing, or 0
	applied  int        // batches
}

// applied is the place of the last event that the sink has ingested. Rows in the live
// window take it, which keeps the window in the order of places.
type applied struct {
	mu    sync.Mutex // held while either appends; never taken on a loop
	place history.Cursor
}

// Sink returns what the surface's journal applies its records to. Call it after
// Attach.
func (s *Surface) Sink() history.Sink { return &sink{s: s} }

// Reset implements history.Sink. Peers end first, and no new ones are admitted
// until Restored, or they would receive the read-back as live events.
func (k *sink) Reset(state history.State) {
	k.s.restoring.Store(true)
	for _, w := range k.s.workers {
		if w.Conns() > 0 {
			w.endPeers(false)
		}
	}
	k.s.hub.DropSessions()
	k.s.hub.Summaries.SetHistoryBytes(cmp.Or(state.MaxBytes, 1<<30))
	k.s.setBoot(state.Boot)
	k.s.applied.mu.Lock()
	k.s.window.Store(&window{k.s.cfg.Events.Next(), state.Start()})
	k.s.applied.place = state.Start()
	k.s.applied.mu.Unlock()
	k.lastLoss = 0
	if state.First > 1 { // retention has removed batches
		k.noteLoss()
	}
}

// Skipped implements history.Sink. Readers with a cursor are ended before any later
// event. When they resume, they meet the damage in the log and get its gap (R832).
func (k *sink) Skipped(end history.Cursor) {
	k.noteLoss()
	k.s.window.Store(&window{k.s.cfg.Events.Next(), end})
	for _, w := range k.s.workers {
		if !k.s.restoring.Load() && w.Conns() > 0 {
			w.endPeers(true)
		}
	}
}

// noteLoss makes replays from the buffers mark the loss (R817).
func (k *sink) noteLoss() {
	k.lastLoss = k.s.cfg.Events.Next()
	for _, f := range k.s.hub.All() {
		f.Buffers.NoteLoss(k.lastLoss)
	}
}

// Restored implements history.Sink.
func (k *sink) Restored() { k.s.restoring.Store(false) }

// endPeers ends the surface's streams and sockets on w's loop, and waits for that.
func (w *worker) endPeers(onlyWithCursor bool) {
	ended := make(chan struct{})
	w.Loop().PostOrLater(func() {
		w.WalkPeers(func(h serve.StreamHandler) {
			switch h := h.(type) {
			case *socket:
				if !onlyWithCursor || h.reader() != nil {
					h.closeWith(1013, reasonReset, serve.CloseTimeout, h.stopDelivery(reasonReset, restoringReason))
				}
			case *eventStream:
				if !onlyWithCursor || h.reader != nil {
					h.endWith(reasonReset)
				}
			}
		}, func() { close(ended) })
	})
	select {
	case <-ended:
	case <-time.After(resetTimeout):
	}
}

// Apply implements history.Sink.
func (k *sink) Apply(ctx context.Context, records []history.Record) {
	defer k.s.ring()
	k.s.applied.mu.Lock()
	defer k.s.applied.mu.Unlock()
	if k.applied++; k.applied%indexSampling == 0 {
		k.s.hub.Summaries.SetIndexBytes(k.s.store.(journalStore).j.IndexBytes())
	}
	var f *hub.Fleet
	for i := range records {
		r := &records[i]
		if f == nil || f.Name != r.Fleet {
			f = k.s.hub.StoredFleet(r.Fleet)
			f.Buffers.NoteLoss(k.lastLoss) // the fleet may be newer than the loss
			f.Buffers.ExpectRewinds()      // R855
		}
		if r.Kind == history.KindDelete {
			k.s.hub.DropSession(f, r.Session)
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
		for e := f.Key.StoredEntry(ev, r.After); !k.s.ingest(f, e); {
			if !k.awaitRoom(ctx) {
				return
			}
		}
		k.s.applied.place = r.After
	}
}

func (k *sink) logSkipped(r *history.Record, err error) {
	if skipped, ok := k.s.lines.Allow(time.Now()); ok {
		k.s.cfg.Log.Error("skipping an invalid event in the history", "error", err,
			"session", clipForLog(r.Session), "fleet", clipForLog(r.Fleet), "lines_left_out", skipped)
	}
}

// awaitRoom waits until the loops may have caught up. It returns false if ctx ends.
func (k *sink) awaitRoom(ctx context.Context) bool {
	k.s.ring()
	select {
	case <-k.s.progress:
	case <-time.After(roomRetry):
	case <-ctx.Done():
		return false
	}
	return true
}
