package derived

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// This file connects the totals of usage to the bucket, the key-value store that a cluster's
// nodes share (R2318). Package usage decides what to merge from it and what to write.

// maxSyncTries bounds how often one sync begins again because another node wrote first.
const maxSyncTries = 3

// readWholeBucket reads all of the cluster's key-value bucket, which holds the usage totals, into
// d.view at the start of a recovery. It returns the bucket, or nil if there is none or the read
// failed. The recovery goes on either way: the next sync brings what is missing, and until then the
// totals may report a later "complete since" time. The caller holds bucketMu.
func (d *State) readWholeBucket(ctx context.Context, bucket history.Bucket) history.Bucket {
	if bucket == nil {
		return nil
	}
	bucket.Rewind()
	if err := d.view.read(ctx, bucket); err != nil {
		d.hub.Log.Warn("cannot read the totals of usage from the bucket; starting without them, and trying again", "error", err)
		return nil
	}
	return bucket
}

// openBucket merges into memory the usage totals that readWholeBucket has read from the cluster's
// key-value bucket. It does nothing if bucket is nil.
//
// leavesLog says that the totals in memory include events of a history that has been replaced. They
// are then written to the bucket at once. The new history's checkpoint will have their sums but not
// the per-session records that detect resent events (receipts), so a node that started from the
// checkpoint alone would count again the events that agents' adapters resend.
func (d *State) openBucket(ctx context.Context, bucket history.Bucket, log history.State, leavesLog bool) (loaded usage.Loaded) {
	if bucket == nil {
		return loaded
	}
	pulled := d.view.take(d.erased)
	d.addFleetsOf(pulled.Items)
	loaded = d.hub.Usage.LoadBucket(pulled, log.Boot, log.Last)
	if leavesLog {
		read := usage.Progress{Boot: log.Boot, Millis: d.place.Time}
		// On an error, another node wrote first, or the next sync reports it.
		_ = d.push(ctx, bucket, d.erased, read, true)
	}
	return loaded
}

// ShareErasures writes to the cluster's key-value bucket, if there is one, each record of a fleet's
// erasure that this node knows and the bucket lacks. It also removes the erased fleets' totals from
// the bucket. Any goroutine may call it.
func (d *State) ShareErasures(ctx context.Context) (err error) {
	bucket, known := d.journal.Bucket(), d.journal.Erasures()
	if bucket == nil {
		return nil
	}
	d.bucketMu.Lock()
	defer d.bucketMu.Unlock()
	// A conflict may mean that another node has just written one of the erasures, so allow one
	// more try for each erasure that is missing.
	for range maxSyncTries + len(known.After(d.view.erasures)) {
		err = d.view.read(ctx, bucket)
		if err == nil {
			err = d.view.share(ctx, bucket, known)
		}
		if !errors.Is(err, history.ErrBehind) {
			break
		}
	}
	return err
}

// SyncBucket implements history.Deriver.
func (d *State) SyncBucket(ctx context.Context, bucket history.Bucket, urgent bool) (err error) {
	d.bucketMu.Lock()
	defer d.bucketMu.Unlock()
	d.hub.Usage.UseBucket(bucket != nil)
	if bucket == nil {
		return nil
	}
	for range maxSyncTries {
		err = d.syncOnce(ctx, bucket, urgent)
		if !errors.Is(err, history.ErrBehind) {
			break
		}
	}
	return err
}

func (d *State) syncOnce(ctx context.Context, bucket history.Bucket, urgent bool) error {
	// Read the history's id (Boot) before the stats, which have the number of the last applied
	// batch. A recovery sets stats.Restoring before it changes the id, and cannot finish while
	// bucketMu is held. So if Restoring is not set, the id and the batch number belong to the same
	// history.
	read := usage.Progress{Boot: d.journal.State().Boot, Millis: d.journal.Head().Time}
	stats := d.journal.Stats()
	if stats.Restoring {
		return nil
	}
	read.Batch = stats.Applied

	if err := d.view.read(ctx, bucket); err != nil {
		return err
	}
	known, merged := d.pull(read)
	if !merged {
		return nil
	}
	return d.push(ctx, bucket, known, read, urgent)
}

// pull merges the items that were read from the bucket into the totals, and returns the erasures
// (records that a fleet was erased) that this node has applied. If the bucket has an erasure that
// this node has not applied yet, it merges nothing, and tells the journal to expect that erasure
// (DERIVED-8).
func (d *State) pull(read usage.Progress) (known history.Erasures, merged bool) {
	d.erasedMu.Lock()
	defer d.erasedMu.Unlock()
	if ahead := d.view.erasures.After(d.erased); len(ahead) > 0 {
		d.journal.ExpectErasures(ahead)
		return nil, false
	}
	pulled := d.view.take(d.erased)
	d.addFleetsOf(pulled.Items)
	d.hub.Usage.Pull(pulled, read, time.Now())
	return d.erased, true
}

// push writes the erasures (records that a fleet was erased) and totals that the bucket lacks.
// known has the erasures that were applied when the bucket's items were last merged.
func (d *State) push(ctx context.Context, bucket history.Bucket, known history.Erasures, read usage.Progress, urgent bool) error {
	shareErr := d.view.share(ctx, bucket, known)
	err := d.hub.Usage.Push(read, urgent, func(it history.Item) error {
		e := known[it.Fleet]
		if !d.journal.Erasures()[it.Fleet].Is(e) { // erased since: the item may be the old or the new fleet's
			return history.ErrBehind
		}
		// Do not write the item if a fleet of this name was erased and the bucket does not record
		// that yet. Other nodes could not tell that this item belongs to the new fleet of the same
		// name.
		if e.Follows(d.view.erasures[it.Fleet]) {
			return shareErr
		}
		it.Name = prefixAfter(e) + it.Name
		return d.view.write(ctx, bucket, it)
	})
	return cmp.Or(err, shareErr)
}
