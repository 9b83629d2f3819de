package store

import (
	"context"
	"strings"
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

// sink receives the stored records from the journal, in order, and applies them to memory
// (R801). Owned by the journal.
type sink struct {
	history.ItemSource // derived, whose items the journal saves
	s                  *Store
	j                  *history.Journal
	derived            *derived.State
	scanner            aep.Scanner
	ages               logAges // owned by the journal's saver
}

var _ history.Deriver = (*sink)(nil)

// applied holds the history cursor of the last event that the sink has ingested. Changes of
// the session list (rows) are in the in-memory log but not in the history, so they borrow this
// cursor. That keeps the log sorted by cursor.
type applied struct {
	mu    chanlock.Mutex // held while events or rows are appended; never taken on a loop
	place history.Cursor
}

// Reset implements history.Sink. It empties memory before recovery reads the history again. It
// disconnects all clients first, and no new ones are accepted until Restored is called.
// Otherwise they would receive the recovered events as live ones.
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

// Dropped implements history.Sink. Retention has removed batches of these fleets before this
// node read them (R1815). The clients that read those fleets are disconnected with the reason
// "history-reset", and learn what they have missed when they resume.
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

// Skipped implements history.Sink. A damaged part of the history was skipped. Readers with a
// cursor are disconnected before any later event is delivered. When they resume, they reach
// the damage themselves and get a gap notice (R832).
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
	k.s.hub.Auth.ForgetChecks() // checks for erased fleets' data fail during recovery; repeat them
	if tell := k.s.hooks.OnRestored; tell != nil {
		tell()
	}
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

// Apply implements history.Sink. With a history, every event reaches memory here, whether this
// node has just committed it, another node has, or recovery is reading it at a start. Because
// all three use one path, every node derives the same state from the same history.
//
// The records are stored already, and their publishers may have been told so. So Apply cannot
// refuse one: it waits for room in the in-memory log, and records an unparsable event as lost.
func (k *sink) Apply(ctx context.Context, records []history.Record) {
	// After a commit of this node, Committed wakes the loops once for all its fleets.
	if !records[0].InCommit {
		defer k.s.Wake()
	}
	k.s.applied.mu.Lock()
	defer k.s.applied.mu.Unlock()
	if k.s.restoring.Load() {
		k.s.hub.PackRestored()
	}
	k.derived.BeforeBatch(records[0].After)
	deleted := hub.Deletions{}
	defer deleted.Withdraw(k.s.hub.Events)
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
			// Only now does the fleet count towards max_fleets. A checkpoint also names
			// fleets that have departed, and if those counted, new fleets would be refused.
			// So a fleet counts only once it has a record or a client.
			f.TakePlace()
			f.NoteUse()
			if r.Parsed == nil && !k.s.restoring.Load() {
				// The record comes from another node, so it has bypassed this node's flow
				// control. But it uses this node's loops, so flow control must count this fleet
				// among those that publish and share the loops' time.
				k.s.admission.notePublisher(f)
			}
		}
		if i%summary.PrefetchRecords == 0 && len(records) > 1 {
			f.Summaries.Prefetch(records[i:])
		}
		if r.Kind == history.KindDelete {
			k.derived.BeforeDeletion(f, r)
			deleted.Add(f, r.Session, summary.PlaceOf(r.After))
			if tell := k.s.hooks.OnDeletion; tell != nil {
				tell(f.Name, strings.Clone(r.Session))
			}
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
			// Load the session's summary if it has left memory, together with that of its
			// paired session (the same agent run, as reported through OpenTelemetry or through
			// AEP). Otherwise the event would start a second summary, and usage that the paired
			// session has reported would be counted again.
			k.derived.LoadPaired(f, ev)
		}
		e, key := f.Key.StoredEntry(ev, r)
		// r.Stamp says whether the relay wrote the owner into this event when it was admitted.
		// Use that, not the current setting. Otherwise, after a restart with owners turned on,
		// the relay would trust an owner's name that a publisher wrote itself.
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
