package derived

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// This file keeps the totals of usage in step with the history (R2304 to R2306). Apart
// from Lose and the bucket's files, nothing else in this package calls package usage.

// SettleUsage implements history.ItemSource.
func (d *State) SettleUsage() {
	// The journal counts a batch as applied a moment after the hub has it. A save in between
	// lets retention take the batch, which the totals would then report as lost.
	d.hub.Usage.Advance(max(d.journal.Stats().Applied, d.place.Batch))
}

// UsageItems implements history.ItemSource.
func (d *State) UsageItems(whole bool) []history.Item { return d.hub.Usage.Items(whole) }

// FleetUsageItems implements history.ItemSource.
func (d *State) FleetUsageItems(fleet string) []history.Item { return d.hub.Usage.FleetItems(fleet) }

// openTotals loads the totals, whether or not the rest of the checkpoint is of use. It
// reports whether the checkpoint lacks some that the log may have.
//
// Totals in memory stay if the log is still the same, because it may no longer have their
// events. So this precedes any other change to the state.
func (d *State) openTotals(ctx context.Context, start history.Start, bucket history.Bucket) (lacking bool) {
	totals, read := d.hub.Usage, d.place.Batch
	totals.UseBucket(start.Bucket != nil)
	totals.Advance(read)
	isOtherLog := start.Log.Boot != d.log.Boot || read > start.Log.Last
	if isOtherLog {
		totals.ChangeLog()
	}
	loaded := d.loadTotals(start.Items, start.Log.Last)
	if loaded.Damaged > 0 {
		d.hub.Log.Warn("some totals of usage are damaged; counting them again from the history", "items", loaded.Damaged)
	}
	shared := d.openBucket(ctx, bucket, start.Log, isOtherLog && read > 0)
	totals.Begin(d.startOfLog)
	return totals.AreKept() && (loaded.NeedsRecount() || shared.NeedsRecount())
}

// loadTotals adds the totals among items. last is the log's last batch.
func (d *State) loadTotals(items []history.Item, last uint64) usage.Loaded {
	d.addFleetsOf(items)
	return d.hub.Usage.Load(items, last)
}

// addFleetsOf makes sure that reports find the fleets that have totals among items.
func (d *State) addFleetsOf(items []history.Item) {
	for _, it := range items {
		if it.Kind.IsUsage() && it.Fleet != "" {
			d.hub.StoredFleet(it.Fleet)
		}
	}
}

// BeforeDeletion precedes a deletion's marker. A deletion leaves the totals alone, but it
// erases the session's events from the log, perhaps before this relay has counted them.
func (d *State) BeforeDeletion(f *hub.Fleet, marker *history.Record) {
	err := d.adoptErased(f, marker.After.Batch)
	neverRead := d.recovering && !f.Knows(marker.Session) && !f.Summaries.HasCataloged()
	if err != nil || neverRead {
		d.Lose(Loss{Cause: ErasedUnread, Fleet: f.Name, Through: marker.After})
	}
	for _, otel := range summary.OTelSessionsOf(marker.Session) { // a deletion may change it
		d.LoadSummary(f, otel)
	}
}

// adoptErased takes the totals of another relay that has saved beyond a deletion. That one
// may have erased the session's events before this one has read them.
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
	_ = d.journal.Scan(func(r *history.Record) bool { // without it, the totals only promise less
		millis = r.After.Time
		return false
	})
	return millis
}

// recount fills the totals from the whole log, where the checkpoint's summaries would
// hide its events.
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

// LoadPaired is LoadSummary for an event. The session brings its twin, so that what both
// report counts once.
//
// The two halves of a pair leave memory separately. Suppose that job.otel has reported
// 1,000 tokens and is now only in the catalog, and the adapter's job then reports the same
// 1,000. Without the twin to compare with, the totals would say 2,000.
func (d *State) LoadPaired(f *hub.Fleet, ev *aep.Event) {
	// Most sessions have no twin. Without this check, each of their events with usage would
	// cost a query of the catalog.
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

// catchUpTotals precedes the loading of a summary. If another relay has saved that with
// events that this one has yet to read, the totals need them from there too (USAGE-1).
func (d *State) catchUpTotals(f *hub.Fleet, it history.Item) error {
	catalog, applied := d.catalog.Load(), d.place
	if catalog == nil || summary.PlaceOf(it.At).Compare(summary.PlaceOf(applied)) <= 0 {
		return nil
	}
	if d.mayHaveOTelSession(f, it.Name) { // its first event may have moved the twin's totals, on any day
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

// adoptTotals takes a fleet's saved receipts, and its days since a time in Unix milliseconds.
func (d *State) adoptTotals(catalog history.Catalog, f *hub.Fleet, since int64) error {
	first, before := usage.NamesSince(since)
	items, err := catalog.Usage(f.Name, first, before)
	if err != nil {
		return err
	}
	d.hub.Usage.Adopt(items)
	return nil
}

// beginTotals says when the log begins, in case it was empty at the start.
func (d *State) beginTotals(millis int64) { d.hub.Usage.Begin(func() int64 { return millis }) }

// endRecounts says that a read-back has made up for damaged totals as far as it can.
func (d *State) endRecounts() { d.hub.Usage.Recounted() }

func (d *State) receiptKeys(whole bool) []history.ItemKey { return d.hub.Usage.ReceiptKeys(whole) }

func (d *State) receiptItem(key history.ItemKey) history.Item { return d.hub.Usage.ReceiptItem(key) }

func (d *State) savedTotals(it history.Item) { d.hub.Usage.Saved(it) }

func (d *State) discardTotals() { d.hub.Usage.Discard() }

// totalsAreDue reports, once, that stored totals must go or be replaced.
func (d *State) totalsAreDue() bool { return d.hub.Usage.TakeDue() }

// ExpireTotals removes the totals that are too old, and folds those that take too much
// memory, with or without a history. Call it every second, off the loops.
func (d *State) ExpireTotals(now time.Time) {
	d.hub.Usage.Expire(now)
	d.hub.Usage.Fit(now)
}
