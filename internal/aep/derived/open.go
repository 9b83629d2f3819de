package derived

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// Open begins a recovery, which rebuilds the state in memory from the checkpoint and the history;
// see history.Deriver. The hub has just dropped its sessions, so only the totals of usage are
// left from before.
//
// Open first prepares for a replay of the whole history, in which all that retention has removed
// counts as lost. If there is a checkpoint, it then loads that, and no longer counts as lost the
// events that the checkpoint covers.
func (d *State) Open(ctx context.Context, start history.Start) (*history.Salvage, error) {
	d.bucketMu.Lock()
	defer d.bucketMu.Unlock()
	bucket := d.readWholeBucket(ctx, start.Bucket)
	incomplete := d.openErasures(&start)
	lacksTotals := d.openTotals(ctx, start, bucket) // before begin, which replaces d.log
	d.begin(start)
	if start.Salvage != nil {
		d.loadSalvage(start.Salvage)
	}
	d.loseTrimmed()
	if start.Mark == nil {
		return nil, nil
	}
	d.forgetSummaryLosses()
	if err := d.load(start.Mark.State, start.Items); err != nil {
		return nil, asDamage(err)
	}
	for fleet := range incomplete {
		d.Lose(Loss{Cause: DamagedBatch, Fleet: fleet, Through: start.Mark.Placed})
	}
	if lacksTotals || len(incomplete) > 0 {
		if err := d.recount(); err != nil {
			return nil, err
		}
	}
	if start.Catalog == nil {
		return nil, nil
	}
	return d.loadCataloged(ctx, start)
}

// begin resets the state that belongs to the previous recovery.
func (d *State) begin(start history.Start) {
	d.reading = reading{
		log:        start.Log,
		place:      start.Log.Start(),
		recovering: true,
		dropped:    map[string]uint64{},
		adopted:    map[string]uint64{},
	}
	d.upkeep = newUpkeep(time.Now())

	var keeping summary.Keeping // only in memory
	var catalog *history.Catalog
	if start.Catalog != nil {
		keeping = summary.InCatalog
		catalog = new(start.Catalog) // a copy, or it would keep the start's items alive
	} else if start.Saves {
		keeping = summary.InCheckpoints
	}
	d.catalog.Store(catalog)
	d.hub.Summaries.SetHistoryBytes(cmp.Or(start.Log.MaxBytes, 1<<30))
	d.hub.Summaries.Begin(keeping, start.Log.MaxAge)
}

// loadCataloged loads session summaries from the catalog on disk. It loads only those whose
// sessions may appear in the list of sessions or have a replay buffer, so that a large catalog does
// not slow the start (R1604).
func (d *State) loadCataloged(ctx context.Context, start history.Start) (*history.Salvage, error) {
	summaries, err := d.latestCataloged(start.Catalog)
	if err != nil {
		return nil, err
	}
	// Another relay may have saved since start.Items was read. The totals must not be older
	// than these summaries (USAGE-1), so they are read again after them.
	items, err := start.Catalog.Load(ctx)
	if err != nil {
		return nil, err
	}
	d.loadTotals(items, start.Log.Last)
	if err := d.loadSummaries(summaries); err != nil {
		// The saved summaries could not all be loaded. But the history continues from where the
		// checkpoint ends, so the intact ones are still valid, and may be all that is left of
		// events that retention has removed. Keep them for the replay of the whole history, during
		// which each skips the events that it already includes.
		return &history.Salvage{State: start.Mark.State, Items: summaries}, asDamage(err)
	}
	return nil, nil
}

// loadSalvage fills the empty hub with the intact summaries of a checkpoint that is replaced.
func (d *State) loadSalvage(salvage *history.Salvage) {
	if d.load(salvage.State, nil) != nil {
		return
	}
	for name, items := range summariesByFleet(salvage.Items) {
		oldest := d.log.Drops.Through(d.log.First, name) + 1
		d.hub.StoredFleet(name).Summaries.Salvage(items, oldest)
	}
}

// asDamage marks an error of decoding, so that the journal gives the checkpoint up instead
// of trying again.
func asDamage(err error) error {
	if errors.Is(err, fields.ErrInvalid) {
		return fmt.Errorf("%w: the checkpoint: %w", history.ErrDamaged, err)
	}
	return err
}
