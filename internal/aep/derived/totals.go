package derived

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// This file keeps the totals of usage in step with the history (R2304 to R2306). Apart from Lose,
// size.go, retire.go and the bucket*.go files, nothing else in this package calls package usage.

// SettleUsage implements history.ItemSource.
func (d *State) SettleUsage() {
	// Record up to which batch the totals have counted. The journal counts a batch as applied a
	// moment after the hub has it, so use whichever of the two is further. Otherwise a save in
	// between would let retention remove a batch that the saved totals do not list as counted, and
	// they would later report it as lost.
	d.hub.Usage.Advance(max(d.journal.Stats().Applied, d.place.Batch))
}

// UsageItems implements history.ItemSource.
func (d *State) UsageItems(whole bool) []history.Item { return d.hub.Usage.Items(whole) }

// FleetUsageItems implements history.ItemSource.
func (d *State) FleetUsageItems(fleet string) []history.Item { return d.hub.Usage.FleetItems(fleet) }

// openTotals loads the totals of usage from the checkpoint and the cluster's key-value bucket, even
// if the rest of the checkpoint is unusable. It reports whether they lack usage that the history
// may still have, and so must be counted again. It skips the catalog's items of the erased fleets.
//
// Totals that are already in memory are kept if the history is the same as before, because
// retention may have removed their events. To tell that, openTotals needs d.log and d.place
// from the previous recovery, so call it before they are reset.
func (d *State) openTotals(ctx context.Context, start history.Start, bucket history.Bucket, erased history.Erasures) (lacking bool, _ error) {
	totals, read := d.hub.Usage, d.place.Batch
	totals.UseBucket(start.Bucket != nil)
	totals.Advance(read)
	isOtherLog := start.Log.Boot != d.log.Boot || read > start.Log.Last
	if isOtherLog {
		totals.ChangeLog()
	}
	d.warnOfChain(start)
	in, err := d.collectTotals(start, erased)
	if err != nil {
		return false, err
	}
	for fleet := range in.Fleets() {
		if fleet != "" {
			d.hub.StoredFleet(fleet) // so that reports find it
		}
	}
	loaded := totals.Load(in, start.Log.Last)
	if loaded.Damaged > 0 {
		d.hub.Log.Warn("some totals of usage are damaged; counting them again from the history", "items", loaded.Damaged)
	}
	shared := d.openBucket(ctx, bucket, start.Log, isOtherLog && read > 0)
	totals.Begin(d.startOfLog)
	return totals.AreKept() && (loaded.NeedsRecount() || shared.NeedsRecount()), nil
}

// collectTotals reads the checkpoint's totals. If it cannot read them all, it fails, unless the
// journal has nothing better to try: the checkpoint is given up for damage, or will not be written.
func (d *State) collectTotals(start history.Start, erased history.Erasures) (*usage.Incoming, error) {
	in := d.hub.Usage.Collect(start.Items...)
	if start.Usage == nil {
		return in, nil
	}
	err := start.Usage(func(it history.Item) {
		if _, isErased := erased[it.Fleet]; !isErased {
			in.Add(it)
		}
	})
	isReplaced := start.Mark == nil && errors.Is(err, history.ErrDamaged)
	if isReplaced || !start.Saves {
		return in, nil
	}
	return in, err
}

// reloadTotals follows the loading of a fleet's summaries at a start. ahead names those with events
// after the mark. Another relay may have saved them since the totals were read, so the days that
// those events can have changed are read again (DERIVED-2).
func (d *State) reloadTotals(start history.Start, f *hub.Fleet, ahead []string) error {
	if len(ahead) == 0 {
		return nil
	}
	since := start.Mark.Placed.Time
	if slices.ContainsFunc(ahead, func(session string) bool { return d.mayHaveOTelSession(f, session) }) {
		since = 0 // see catchUpTotals
	}
	in, err := d.collectSince(start.Catalog, f, since)
	if err == nil {
		d.hub.Usage.Load(in, start.Log.Last)
	}
	return err
}

// collectSince reads a fleet's saved totals from the catalog: all receipts (records of what was
// counted of each session), and the days since a time in Unix milliseconds.
func (d *State) collectSince(catalog history.Catalog, f *hub.Fleet, since int64) (*usage.Incoming, error) {
	in := d.hub.Usage.Collect()
	first, before := usage.NamesSince(since)
	return in, catalog.Usage(f.Name, first, before, in.Add)
}

// addFleetsOf makes sure that reports find the fleets that have totals among items.
func (d *State) addFleetsOf(items []history.Item) {
	for _, it := range items {
		if it.Kind.IsUsage() && it.Fleet != "" {
			d.hub.StoredFleet(it.Fleet)
		}
	}
}

// BeforeDeletion must be called before the record that deletes a session is applied. A deletion
// does not change the totals, but it erases the session's events from the history, perhaps before
// this relay has counted them. The relay then takes the totals that another relay has saved, or
// reports a loss.
func (d *State) BeforeDeletion(f *hub.Fleet, marker *history.Record) {
	err := d.adoptErased(f, marker.After.Batch)
	neverRead := d.recovering && !f.Knows(marker.Session) && !f.Summaries.HasCataloged()
	if err != nil || neverRead {
		d.Lose(Loss{Cause: ErasedUnread, Fleet: f.Name, Through: marker.After})
	}
	for _, otel := range summary.OTelSessionsOf(marker.Session) { // the deletion may change their summaries
		d.LoadSummary(f, otel)
	}
}

// adoptErased takes over a fleet's stored totals if another relay has saved a checkpoint at or
// beyond the batch that deletes a session. That relay may have erased the deleted session's events
// from the history before this one read them, so only its totals have their usage.
func (d *State) adoptErased(f *hub.Fleet, deletion uint64) error {
	catalog := d.catalog.Load()
	if catalog == nil || deletion <= d.adopted[f.Name] {
		return nil
	}
	mark, err := (*catalog).Get(history.ItemKey{Kind: history.ItemMark})
	if err != nil || mark.At.Batch < deletion {
		return err
	}
	if err := d.adoptTotals(*catalog, f, 0); err != nil {
		return err
	}
	d.adopted[f.Name] = mark.At.Batch
	return nil
}

// startOfLog returns when the oldest record was stored, or 0.
func (d *State) startOfLog() (millis int64) {
	_ = d.journal.Scan(func(r *history.Record) bool { // on an error, the totals count as complete from later
		millis = r.After.Time
		return false
	})
	return millis
}

// recount replays the whole history into the totals. The normal replay cannot repair them, because
// the checkpoint's summaries skip the events that they already have.
func (d *State) recount() error {
	d.hub.Log.Info("counting the totals of usage from the history")
	r := d.newRecount()
	var scanner aep.Scanner
	return d.journal.Scan(func(record *history.Record) bool {
		if record.Kind == history.KindErase || d.IsErased(record) {
			return true
		}
		if record.Kind == history.KindDelete {
			r.delete(record.Fleet, record.Session, record.After)
		} else if ev, err := entry.ParseRecord(&scanner, record); err == nil {
			r.add(record.Fleet, ev, record.After, record.Stamp)
		}
		return true
	})
}

// LoadPaired loads the summary of an event's session on demand, like LoadSummary, and also
// those of the sessions that are paired with it. An adapter's session and its OpenTelemetry
// session report the same usage, and both must be in memory to count it once.
//
// The two halves of a pair leave memory separately. Suppose that job.otel has reported 1,000 tokens
// and is now only on disk, and the adapter's session, job, then reports the same 1,000. Without
// job.otel to compare with, the totals would say 2,000.
func (d *State) LoadPaired(f *hub.Fleet, ev *aep.Event) {
	// Most sessions have no paired session. Without this check, each of their events with usage
	// would cost a query of the catalog.
	if !f.Summaries.MayLackPair(ev) {
		return
	}
	load := func(name string) bool {
		d.LoadSummary(f, name)
		_, exists := f.Summaries.ExtentOf(name)
		return exists
	}
	isStored := func(from, before string) bool {
		catalog := d.catalog.Load()
		if catalog == nil {
			return false
		}
		found, err := (*catalog).HasSummary(f.Name, from, before)
		return found || err != nil // LoadSummary deals with the error
	}
	f.Summaries.LoadPair(ev.Session(), load, isStored)
}

// catchUpTotals must be called before a stored summary is loaded. Another relay may have saved
// the summary with events that this relay has not read yet. The summary will skip those events,
// so their usage must come from the other relay's saved totals (USAGE-1).
func (d *State) catchUpTotals(f *hub.Fleet, it history.Item) error {
	catalog, applied := d.catalog.Load(), d.place
	if catalog == nil || summary.PlaceOf(it.At).Compare(summary.PlaceOf(applied)) <= 0 {
		return nil
	}
	// The session's first event may have moved its OpenTelemetry session's usage to other names,
	// on any earlier day.
	if d.mayHaveOTelSession(f, it.Name) {
		return d.adoptTotals(*catalog, f, 0)
	}
	return d.adoptTotals(*catalog, f, applied.Time)
}

func (d *State) mayHaveOTelSession(f *hub.Fleet, session string) bool {
	return slices.ContainsFunc(summary.OTelSessionsOf(session), func(otel string) bool {
		if _, isInMemory := f.Summaries.ExtentOf(otel); isInMemory {
			return true
		}
		it, err := d.stored(f, otel)
		return it.Data != nil || err != nil
	})
}

// adoptTotals merges what collectSince reads into memory.
func (d *State) adoptTotals(catalog history.Catalog, f *hub.Fleet, since int64) error {
	in, err := d.collectSince(catalog, f, since)
	if err == nil {
		d.hub.Usage.Adopt(in)
	}
	return err
}

// beginTotals says when the history begins, in case it was empty at the start.
func (d *State) beginTotals(millis int64) { d.hub.Usage.Begin(func() int64 { return millis }) }

// endRecounts records that the recovery has repaired damaged totals as far as the history allows.
func (d *State) endRecounts() { d.hub.Usage.Recounted() }

func (d *State) receiptKeys(whole bool) []history.ItemKey { return d.hub.Usage.ReceiptKeys(whole) }

func (d *State) receiptItem(key history.ItemKey) history.Item { return d.hub.Usage.ReceiptItem(key) }

func (d *State) savedTotals(it history.Item) { d.hub.Usage.Saved(it) }

func (d *State) discardTotals() { d.hub.Usage.Discard() }

// totalsAreDue reports whether stored totals must be removed or replaced, and clears that flag.
func (d *State) totalsAreDue() bool { return d.hub.Usage.TakeDue() }

// ExpireTotals removes the totals that are too old, and reduces the detail of those that take
// too much memory, with or without a history. Call it every second, but not on an event loop.
func (d *State) ExpireTotals(now time.Time) {
	d.hub.Usage.Expire(now)
	d.hub.Usage.Fit(now)
}
