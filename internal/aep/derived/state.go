package derived

import (
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// indexSampling is the number of batches between readings of the index's size.
const indexSampling = 256

// State keeps what a hub derives from the log in step with that log and its checkpoint.
// Only the journal's sink may call it, unless a method says otherwise.
type State struct {
	// Immutable once the relay serves.
	hub     *hub.Hub
	journal *history.Journal // nil without a history

	// Any goroutine.
	catalog atomic.Pointer[history.Catalog] // nil unless the history has one
	lines   limit.Log

	// bucketMu is held by Open and by a sync with the bucket, across their I/O.
	bucketMu chanlock.Mutex
	view     bucketView // guarded by bucketMu

	// erasedMu keeps an erasure from overlapping a merge. It is taken after bucketMu.
	erasedMu chanlock.Mutex
	erased   history.Erasures // those applied to the hub; only the sink sets it, and reads it without the lock

	// Owned by the journal's sink.
	reading
	batches  int             // how many were applied
	outdated map[string]bool // the fleets that were erased after the loaded mark had described them

	// Owned by the journal's saver, which waits while Open runs.
	upkeep upkeep
}

// reading is what lasts from one Open to the next.
type reading struct {
	log        history.State  // as of Open
	place      history.Cursor // after the last event that was applied
	recovering bool           // until Restored
	hasRecord  bool           // a stored one has been applied
	// lacksStart says that the summaries begin with a trimmed log, and wait for the first
	// record to tell them when that log begins.
	lacksStart bool
	lastLoss   stream.Pos        // where events of all fleets were last missing, or 0
	dropped    map[string]uint64 // each fleet's latest lost batch that its summaries know of
	// adopted has, for each fleet, the last mark of another relay whose totals were taken.
	adopted map[string]uint64
}

// New returns the state of a hub that has no history yet.
func New(h *hub.Hub) *State { return &State{hub: h, view: newBucketView()} }

// UseJournal gives the state its history. Call it before the journal starts.
func (d *State) UseJournal(j *history.Journal) { d.journal = j }

// Fleet returns the fleet of a record, ready for events from the log.
func (d *State) Fleet(name string) *hub.Fleet {
	f := d.hub.StoredFleet(name)
	f.Buffers.NoteLoss(d.lastLoss) // the fleet may be newer than the loss
	// A file may have been copied back, so a reader may know events that the log never had (R855).
	f.Buffers.ExpectRewinds()
	return f
}

// BeforeBatch precedes a batch whose first record ends at a place. The log's first batch
// tells the summaries by when the trimmed ones were stored.
func (d *State) BeforeBatch(first history.Cursor) {
	d.batches++
	if d.batches%indexSampling == 0 {
		d.hub.Summaries.SetIndexBytes(d.journal.IndexBytes())
	}
	if d.lacksStart && first.Time != 0 {
		d.lacksStart = false
		d.hub.Summaries.NoteLoss(summary.Place{}, first.Time)
	}
}

// BeforeRecord precedes each record. The first stored one begins the totals of a log that
// was empty.
func (d *State) BeforeRecord(r *history.Record) {
	if !d.hasRecord && r.Kind != history.KindTransient {
		d.hasRecord = true
		d.beginTotals(r.After.Time)
	}
}

// Advance says that the hub has all events up to a place.
func (d *State) Advance(place history.Cursor) { d.place = place }

// Restored ends a read-back.
func (d *State) Restored() {
	d.endRecounts()
	d.lacksStart = false
	d.recovering = false
}
