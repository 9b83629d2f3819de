package derived

import (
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

// openBucket loads the bucket's totals. A start does not depend on that: the next sync brings
// what is missing, and until then the totals may promise less. The caller holds bucketMu.
//
// leavesLog says that the totals have events of a log that has been replaced. The bucket then
// gets them at once. The new log's checkpoint will have their sum but no receipts, and a node
// that started from it would count the adapters' resends.
func (d *State) openBucket(ctx context.Context, start history.Start, leavesLog bool) (loaded usage.Loaded) {
	if start.Bucket == nil {
		return loaded
	}
	start.Bucket.Rewind()
	pulled, err := d.readBucket(ctx, start.Bucket)
	if err != nil {
		d.hub.Log.Warn("cannot read the totals of usage from the bucket; starting without them, and trying again", "error", err)
		return loaded
	}
	loaded = d.hub.Usage.LoadBucket(pulled, start.Log.Boot, start.Log.Last)
	if leavesLog {
		read := usage.Progress{Boot: start.Log.Boot, Millis: d.place.Time}
		_ = d.push(ctx, start.Bucket, read, true) // another node was faster, or the next sync reports it
	}
	return loaded
}

func (d *State) readBucket(ctx context.Context, bucket history.Bucket) (usage.Pulled, error) {
	items, whole, err := bucket.Read(ctx)
	d.addFleetsOf(items)
	return usage.Pulled{Items: items, Whole: whole}, err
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

	pulled, err := d.readBucket(ctx, bucket)
	if err != nil {
		return err
	}
	d.hub.Usage.Pull(pulled, read, time.Now())
	return d.push(ctx, bucket, read, urgent)
}

func (d *State) push(ctx context.Context, bucket history.Bucket, read usage.Progress, urgent bool) error {
	return d.hub.Usage.Push(read, urgent, func(it history.Item) error { return bucket.Write(ctx, it) })
}
