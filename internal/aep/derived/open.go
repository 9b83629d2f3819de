package derived

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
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
	unknown, incomplete := d.openErasures(&start)
	lacksTotals, err := d.openTotals(ctx, start, bucket, unknown) // before begin, which replaces d.log
	if err != nil {
		return nil, err
	}
	d.begin(start)
	if start.Salvage != nil {
		d.loadSalvage(start.Salvage)
	}
	d.loseTrimmed(start.Mark != nil)
	if start.Mark == nil {
		return nil, nil
	}
	d.forgetSummaryLosses()
	if err := d.addFleetsOfMark(start.Mark.State, start.Items); err != nil {
		return nil, asDamage(err)
	}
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
	return d.loadCataloged(start)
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
//
// It takes one fleet at a time, because the catalog may hold far more than fits into memory.
func (d *State) loadCataloged(start history.Start) (*history.Salvage, error) {
	for _, f := range d.hub.All() {
		summaries, err := d.latestOfFleet(start.Catalog, f)
		if err != nil {
			return nil, err
		}
		ahead := sessionsAfter(summaries, start.Mark.Placed)
		if err := loadOldestFirst(f, summaries); err != nil {
			return d.salvage(start, err)
		}
		if err := d.reloadTotals(start, f, ahead); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// sessionsAfter returns the names of the summaries that have events after a place.
func sessionsAfter(summaries []history.Item, place history.Cursor) (names []string) {
	for _, it := range summaries {
		if summary.PlaceOf(it.At).Compare(summary.PlaceOf(place)) > 0 {
			names = append(names, it.Name)
		}
	}
	return names
}

// loadOldestFirst loads a fleet's summaries from the catalog, and clears them. It decodes a few at
// a time, so that the table evicts what it has no room for as it goes.
func loadOldestFirst(f *hub.Fleet, summaries []history.Item) error {
	slices.SortFunc(summaries, func(a, b history.Item) int { return summary.PlaceOf(a.At).Compare(summary.PlaceOf(b.At)) })
	for some := range slices.Chunk(summaries, catalogPage) {
		if err := f.Summaries.LoadAll(some); err != nil {
			return err
		}
		clear(some)
	}
	return nil
}

// salvage ends a start that has found a damaged summary in the catalog. The history continues from
// where the checkpoint ends, so the intact summaries are still valid, and may be all that is left
// of events that retention has removed. They are kept for the replay of the whole history, during
// which each skips the events that it already includes.
func (d *State) salvage(start history.Start, damage error) (*history.Salvage, error) {
	kept := &history.Salvage{State: start.Mark.State}
	for _, f := range d.hub.All() {
		summaries, err := d.latestOfFleet(start.Catalog, f)
		if err != nil {
			return nil, err
		}
		kept.Items = append(kept.Items, summaries...)
	}
	return kept, asDamage(damage)
}

// loadSalvage fills the empty hub with the intact summaries of a checkpoint that is replaced.
func (d *State) loadSalvage(salvage *history.Salvage) {
	if d.addFleetsOfMark(salvage.State, salvage.Items) != nil || d.load(salvage.State, nil) != nil {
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
