package derived

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// This file connects the totals of usage to a cluster's bucket (R2318). Package usage decides
// what to take from it and what to write.

// maxSyncTries bounds how often one sync begins again because another node wrote first.
const maxSyncTries = 3

// readWholeBucket returns the bucket if a start could read it, or else nil. A start does not
// depend on that: the next sync brings what is missing, and until then the totals may promise
// less. The caller holds bucketMu.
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

// openBucket loads the totals of the bucket that readWholeBucket has returned.
//
// leavesLog says that the totals have events of a log that has been replaced. The bucket then
// gets them at once. The new log's checkpoint will have their sum but no receipts, and a node
// that started from it would count the adapters' resends.
func (d *State) openBucket(ctx context.Context, bucket history.Bucket, log history.State, leavesLog bool) (loaded usage.Loaded) {
	if bucket == nil {
		return loaded
	}
	pulled := d.view.take(d.erased)
	d.addFleetsOf(pulled.Items)
	loaded = d.hub.Usage.LoadBucket(pulled, log.Boot, log.Last)
	if leavesLog {
		read := usage.Progress{Boot: log.Boot, Millis: d.place.Time}
		_ = d.push(ctx, bucket, d.erased, read, true) // another node was faster, or the next sync reports it
	}
	return loaded
}

// ShareErasures returns once the bucket, if there is one, has all that the journal knows.
// Any goroutine.
func (d *State) ShareErasures(ctx context.Context) (err error) {
	bucket, known := d.journal.Bucket(), d.journal.Erasures()
	if bucket == nil {
		return nil
	}
	d.bucketMu.Lock()
	defer d.bucketMu.Unlock()
	// Each conflict means that another node has written one of them, so there may be that many.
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
	// A read-back shows in the stats before it changes the boot id, and cannot end while
	// bucketMu is held. So in this order, the id and the batch belong to one log.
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

// pull merges what has been read, unless the bucket has an erasure that this node has yet to
// apply (DERIVED-8). It returns those that it has applied.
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

// push writes what the bucket lacks. known has the erasures as of the merge before it.
func (d *State) push(ctx context.Context, bucket history.Bucket, known history.Erasures, read usage.Progress, urgent bool) error {
	shareErr := d.view.share(ctx, bucket, known)
	err := d.hub.Usage.Push(read, urgent, func(it history.Item) error {
		e := known[it.Fleet]
		if !d.journal.Erasures()[it.Fleet].Is(e) { // the item may be either fleet's
			return history.ErrBehind
		}
		if e.Follows(d.view.erasures[it.Fleet]) { // other nodes could not tell whose it is
			return shareErr
		}
		it.Name = prefixAfter(e) + it.Name
		return d.view.write(ctx, bucket, it)
	})
	return cmp.Or(err, shareErr)
}
