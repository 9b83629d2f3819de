package derived

import (
	"sync"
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

// State keeps what a hub derives from the history of events (session summaries, usage totals and
// replay buffers) in step with that history and its checkpoint. Unless a method says otherwise,
// only the journal's sink, which applies the history's records to the hub, may call it.
type State struct {
	// Immutable once the relay serves.
	hub     *hub.Hub
	journal *history.Journal // nil without a history
	// applying is held by the sink while it applies a batch. It is taken before erasedMu.
	applying sync.Locker

	// Any goroutine.
	catalog atomic.Pointer[history.Catalog] // nil unless the history has one
	lines   limit.Log

	// bucketMu is held by Open and by a sync with the bucket, across their I/O.
	bucketMu chanlock.Mutex
	view     bucketView // guarded by bucketMu

	// erasedMu keeps a fleet from being erased while the bucket's totals are being merged. It is
	// taken after bucketMu.
	erasedMu chanlock.Mutex
	erased   history.Erasures // those applied to the hub; only the sink sets it, and reads it without the lock

	// Owned by the journal's sink.
	reading
	batches  int             // how many were applied
	outdated map[string]bool // fleets that were erased after the loaded checkpoint recorded their state

	// Owned by the journal's saver, which waits while Open runs.
	upkeep upkeep
}

// reading is the state of reading the history. Each Open resets it.
type reading struct {
	log        history.State  // as of Open
	place      history.Cursor // after the last event that was applied
	recovering bool           // from Open until Restored
	hasRecord  bool           // a stored record has been applied
	// lacksStart says that the summaries are being rebuilt from a history whose beginning retention
	// has removed, and that the time of that loss is not known yet. The first record will supply
	// it.
	lacksStart bool
	lastLoss   stream.Pos        // where events of all fleets were last missing, or 0
	dropped    map[string]uint64 // each fleet's latest lost batch that its summaries know of
	// adopted has, for each fleet, the batch up to which another relay had saved when this relay
	// last took over its totals.
	adopted map[string]uint64
}

// New returns the state of a hub that has no history yet.
func New(h *hub.Hub) *State { return &State{hub: h, view: newBucketView()} }

// UseJournal gives the state its history, and the lock that the sink holds while it applies a
// batch. Call it before the journal starts.
func (d *State) UseJournal(j *history.Journal, applying sync.Locker) {
	d.journal = j
	d.applying = applying
}

// Fleet returns the fleet of a record, ready for events from the history.
func (d *State) Fleet(name string) *hub.Fleet {
	f := d.hub.StoredFleet(name)
	f.Buffers.NoteLoss(d.lastLoss) // the fleet may be newer than the loss
	// The history file may have been restored from a backup, so a reader may have seen events
	// that this history does not have (R855).
	f.Buffers.ExpectRewinds()
	return f
}

// BeforeBatch must be called before each batch is applied. first is the history's cursor after the
// batch's first record. If retention has removed the beginning of the history, the time of the
// first remaining batch tells the summaries how recent the lost events can be.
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

// BeforeRecord must be called before each record is applied. If the history was empty at the start,
// the first stored record sets the time since which the totals are complete.
func (d *State) BeforeRecord(r *history.Record) {
	if !d.hasRecord && r.Kind != history.KindTransient {
		d.hasRecord = true
		d.beginTotals(r.After.Time)
	}
}

// Advance says that the hub has all events up to a place.
func (d *State) Advance(place history.Cursor) { d.place = place }

// Restored ends a recovery.
func (d *State) Restored() {
	d.endRecounts()
	d.lacksStart = false
	d.recovering = false
}
