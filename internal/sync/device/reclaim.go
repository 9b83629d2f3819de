package device

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// reclaim deletes unused chunks after a complete pull (D53), and retries what a
// full quota may have blocked. It takes the errors of the upload and the push
// before that pull, and returns what remains of them.
func (l *link) reclaim(ctx context.Context, blobErr, pushErr error) error {
	freed, err := l.free(ctx)
	if freed && pushErr != nil { // rows get the space before chunks do
		pushErr = errors.Join(l.settle(ctx, true, l.push(ctx)), l.pullOnce(ctx))
	}
	if blobErr == nil {
		blobErr = l.verifyUploads(ctx)
	}
	if blobErr == nil {
		blobErr = l.blobs(ctx, freed) // includes manifests that the pull brought back
	}
	return errors.Join(blobErr, pushErr, err)
}

// free deletes queued chunks here and at the relay, and reports whether the relay
// took a deletion. It does not wait until the tombstone is pushed, which may
// need the space. A relay without the route keeps its queue until it has one.
func (l *link) free(ctx context.Context) (freed bool, err error) {
	if missing, err := l.d.store.Missing(); err != nil || missing > 0 {
		return false, local(err) // a missing event may be a newer manifest
	}
	if err := l.d.collect(devicestore.LocalFiles, l.d.removeChunks); err != nil {
		return false, err
	}
	if last, err := l.d.store.LastGarbage(l.relay); err != nil || last == 0 {
		return false, local(err)
	}
	rel, r, err := l.open()
	if err != nil {
		return false, err
	}
	if can, err := r.deletesBlobs(ctx); !can {
		return false, err
	}
	err = l.d.collect(l.relay, func(hashes []string) error {
		err := r.deleteBlobs(ctx, hashes)
		freed = freed || err == nil
		return err
	})
	if err != nil || !freed {
		return freed, err
	}
	// Update the usage that status shows. A changed account is left to check.
	if a, err := r.status(ctx); err == nil && a.CreatedAt == rel.Account {
		return true, l.keep(a, rel, r)
	}
	return true, nil
}

// collect passes the unused chunks in a queue to remove, in batches.
func (d *Device) collect(queue int64, remove func(hashes []string) error) error {
	last, err := d.store.LastGarbage(queue)
	if err != nil {
		return local(err)
	}
	for after := int64(0); after < last; {
		batch, err := d.store.Garbage(queue, after, last, maxDeleteHashes)
		if err != nil || len(batch) == 0 {
			return local(err)
		}
		after = batch[len(batch)-1].ID
		if err := d.collectBatch(queue, batch, remove); err != nil {
			return err
		}
	}
	return nil
}

func (d *Device) collectBatch(queue int64, batch []devicestore.Garbage, remove func([]string) error) error {
	hashes := make([]string, len(batch))
	for i, g := range batch {
		hashes[i] = g.Hash
	}
	uses, err := d.store.ChunkUses(hashes)
	if err != nil {
		return local(err)
	}
	hashes = slices.DeleteFunc(hashes, func(hash string) bool { return uses[hash] != devicestore.Unused })
	if len(hashes) > 0 {
		if err := remove(hashes); err != nil {
			return err
		}
	}
	// A deferred event may never become a row, so its chunks stay queued.
	batch = slices.DeleteFunc(batch, func(g devicestore.Garbage) bool { return uses[g.Hash] == devicestore.UsedByDeferred })
	return local(d.store.Collected(queue, batch))
}

// removeChunks removes chunk files. One that cannot be removed is left to Purge.
func (d *Device) removeChunks(hashes []string) error {
	for _, hash := range hashes {
		if err := ignoreAbsent(platform.Remove(d.chunks().path(hash))); err != nil {
			d.o.Log.Warn("cannot remove an unused chunk", "err", err)
		}
	}
	return nil
}

// collector is the goroutine of Follow that frees space at one relay. It owns
// all its fields.
type collector struct {
	f       *follower
	link    *link
	handled int64     // the newest queue entry at the last success
	retryAt time.Time // for the entries that remained then
}

// collect runs a collector until ctx ends.
func (f *follower) collect(ctx context.Context, rel devicestore.Relay, p *relaySignals) {
	c := collector{f: f, link: f.d.newLink(rel, false, nil)}
	c.link.sealed = func() { poke(f.sealed) }
	failure := errorLog{what: "cannot free space", relay: rel.Name()}
	for {
		pause, err := c.once(ctx, p)
		wake := p.free
		if err != nil && ctx.Err() == nil {
			failure.say(f.d.o.Log, time.Now(), err)
			pause, wake = f.d.remaining(f.d.backoffAfter(err, devicestore.Backoff{}).Until), nil
		}
		if !rest(ctx, wake, pause) {
			return
		}
	}
}

// once frees space if a queue is due, and returns how long to wait.
func (c *collector) once(ctx context.Context, p *relaySignals) (time.Duration, error) {
	l, d := c.link, c.f.d
	here, hereErr := d.store.LastGarbage(devicestore.LocalFiles)
	there, thereErr := d.store.LastGarbage(l.relay)
	last := max(here, there)
	if err := errors.Join(hereErr, thereErr); err != nil || last == 0 {
		return untilPoked, err
	}
	if left := time.Until(c.retryAt); left > 0 && last <= c.handled {
		return left, nil
	}
	rel, err := d.store.Relay(l.relay)
	if err != nil || rel.Closed || rel.Pull.Reason != "" {
		return untilPoked, err // the puller's next success changes the database
	}
	// The puller may be behind, and a newer manifest may use the chunks.
	err = l.pullOnce(ctx)
	poke(c.f.came)
	if err != nil {
		return 0, err
	}
	freed, err := l.free(ctx)
	if freed {
		err = errors.Join(err, c.resume(ctx, p))
	}
	if err == nil {
		c.handled, c.retryAt = last, time.Now().Add(checkEvery)
	}
	return checkEvery, err
}

// resume retries what a full quota may have blocked, rows before chunks.
func (c *collector) resume(ctx context.Context, p *relaySignals) error {
	l := c.link
	if l.push(ctx) == nil { // the pusher reports failures
		if err := l.settle(ctx, true, nil); err != nil {
			return err
		}
	}
	p.urgent.Store(true)
	poke(p.push)
	return nil
}
