package store

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// resetTimeout bounds the wait for a loop that may have stopped.
const resetTimeout = 5 * time.Second

// sink applies the history to the surface's memory (R801). Owned by the journal.
type sink struct {
	history.ItemSource // derived, whose items the journal saves
	s                  *Store
	j                  *history.Journal
	derived            *derived.State
	scanner            aep.Scanner
}

var _ history.Deriver = (*sink)(nil)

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
	k.s.hub.Auth.ForgetChecks()
	k.endPeers(func(*auth.Grant, bool) bool { return true })
	k.s.hub.DropSessions()
	k.s.setBoot(state.Boot)
	k.s.applied.mu.Lock()
	k.s.window.Store(&window{k.s.hub.Events.Next(), state.Start()})
	k.s.applied.place = state.Start()
	k.s.applied.mu.Unlock()
}

// SyncBucket implements history.Deriver.
func (k *sink) SyncBucket(ctx context.Context, bucket history.Bucket, urgent bool) error {
	defer k.afterBucket()
	return k.derived.SyncBucket(ctx, bucket, urgent)
}

// Open implements history.Deriver. A checkpoint has no events, so the buffers get theirs
// back from the log.
func (k *sink) Open(ctx context.Context, start history.Start) (*history.Salvage, error) {
	salvage, err := k.derived.Open(ctx, start)
	if err != nil || start.Mark == nil {
		return salvage, err
	}
	placed := start.Mark.Placed
	k.s.applied.mu.Lock()
	defer k.s.applied.mu.Unlock()
	if err := k.refill(ctx, placed.Batch); err != nil {
		return nil, err
	}
	k.s.window.Store(&window{k.s.hub.Events.Next(), placed})
	k.advance(placed)
	return nil, nil
}

// advance notes that memory has all events up to a place. The caller holds applied.mu.
func (k *sink) advance(place history.Cursor) {
	k.s.applied.place = place
	k.derived.Advance(place)
}

// Dropped implements history.Sink (R1815). The peers that read those fleets end as after a
// reset, and learn what they have missed when they resume.
func (k *sink) Dropped(end history.Cursor, fleets map[string]history.Drop) {
	for fleet, drop := range fleets {
		k.derived.Lose(derived.Trimmed(derived.TrimmedUnread, fleet, drop))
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
	k.derived.Lose(derived.Loss{Cause: derived.DamagedBatch, Through: end})
	k.s.window.Store(&window{k.s.hub.Events.Next(), end})
	if !k.s.restoring.Load() {
		k.endPeers(func(_ *auth.Grant, hasCursor bool) bool { return hasCursor })
	}
}

// Restored implements history.Sink.
func (k *sink) Restored() {
	k.derived.Restored()
	k.s.restoring.Store(false)
	k.s.hub.Auth.ForgetChecks() // they have failed meanwhile, and are due now
}

// endPeers ends some streams and sockets, and waits for that.
func (k *sink) endPeers(which PeerChoice) {
	for _, w := range k.s.workers {
		if w.Conns() > 0 {
			k.s.endPeersOn(w, which)
		}
	}
}

func (s *Store) endPeersOn(w *Worker, which PeerChoice) {
	ended := make(chan struct{})
	w.Loop().PostOrLater(func() { s.hooks.EndPeers(w.Worker, which, func() { close(ended) }) })
	select {
	case <-ended:
	case <-time.After(resetTimeout):
	}
}

// Apply implements history.Sink. With a history, an event reaches memory here, whether this
// node has just committed it, another node has, or a start reads it back. One path for all
// three is what makes every node derive the same state from the same log.
//
// The records are stored already, and their publishers may have been told so. So Apply
// cannot refuse one: it waits for room, or notes a loss.
func (k *sink) Apply(ctx context.Context, records []history.Record) {
	// After a commit of this node, Committed rings the loops once for all its fleets.
	if !records[0].InCommit {
		defer k.s.Wake()
	}
	k.s.applied.mu.Lock()
	defer k.s.applied.mu.Unlock()
	k.derived.BeforeBatch(records[0].After)
	var f, noted *hub.Fleet
	for i := range records {
		r := &records[i]
		k.derived.BeforeRecord(r)
		if r.Kind == history.KindErase {
			k.derived.ApplyErasures(k.disconnect)
			continue
		}
		if k.derived.IsErased(r) { // a start may know of an erasure before it has read the marker
			continue
		}
		if f == nil || f.Name != r.Fleet {
			f = k.derived.Fleet(r.Fleet)
			// A checkpoint names every fleet that the relay has ever had. If each of those
			// took one of the max_fleets places, new fleets would be refused for good. So it
			// takes a record, or a client, to give a fleet its place.
			f.TakePlace()
			if r.Parsed == nil && !k.s.restoring.Load() {
				// The record is another node's. It has passed none of our windows, but takes our
				// loops' time, so admission must know that this fleet publishes too.
				k.s.admission.notePublisher(f)
			}
		}
		if i%summary.PrefetchRecords == 0 && len(records) > 1 {
			f.Summaries.Prefetch(records[i:])
		}
		if r.Kind == history.KindDelete {
			k.derived.BeforeDeletion(f, r)
			k.s.hub.DropSession(f, r.Session, summary.PlaceOf(r.After))
			continue
		}
		ev, err := entry.ParseRecord(&k.scanner, r)
		if err != nil {
			k.logSkipped(r, err)
			// Passing over it in silence would leave a hole that no reader knows of.
			k.Skipped(r.After)
			continue
		}
		// Two nodes that take the same OpenTelemetry record at once each give it a seq. The
		// history has both copies, and only the first may count (R1229).
		if f.NumberedTwice(ev) {
			continue
		}
		if r.Kind == history.KindEvent {
			if noted != f { // a batch has one time
				noted = f
				k.beforeEvents(f, r.After.Time)
			}
			// If the session's summary has left memory, the event would begin a second one,
			// and usage that the twin has reported would count again.
			k.derived.LoadPaired(f, ev)
		}
		e, key := f.Key.StoredEntry(ev, r)
		// The stamp is the record's, not that of today's settings. Otherwise a restart with
		// owners turned on would believe an owner's name that a publisher wrote itself.
		for !k.s.ingestKeyed(f, e, key, r.Stamp) {
			if !k.awaitRoom(ctx) {
				return
			}
		}
		k.advance(r.After)
	}
}

// Committed implements history.CommitSink. A loop wakes once for a commit's events and
// acknowledgements, however many fleets they belong to.
func (k *sink) Committed(report history.CommitReport) {
	if a := &k.s.admission; report.FleetRecords > 0 {
		report = a.sizing.noteCommit(report)
		a.bottleneck.noteCommit(report, a.holds.Load())
		k.j.LimitCommits(a.sizing.commitBytes(a.isShared()))
	}
	k.s.Wake()
	k.s.releaseHeld()
	for _, w := range k.s.workers {
		w.postResults()
	}
}

func (k *sink) logSkipped(r *history.Record, err error) {
	if skipped, ok := k.s.lines.Allow(time.Now()); ok {
		k.s.hub.Log.Error("skipping an invalid event in the history", "error", err,
			"session", termsafe.ForLog(r.Session), "fleet", termsafe.ForLog(r.Fleet), "lines_left_out", skipped)
	}
}

// awaitRoom waits until the loops may have caught up. It returns false if ctx ends.
func (k *sink) awaitRoom(ctx context.Context) bool {
	k.s.Wake()
	select {
	case <-k.s.progress:
	case <-time.After(roomRetry):
	case <-ctx.Done():
		return false
	}
	return true
}
