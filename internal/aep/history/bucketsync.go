package history

import (
	"context"
	"errors"
	"time"
)

// bucketPoll is the time between two syncs with the bucket. If all nodes are killed at once, the
// checkpoint and the log still have the usage since then.
const bucketPoll = 5 * time.Second

// farewellWait bounds how long a stop waits to read the log's last heartbeat.
const farewellWait = time.Second

// BeatingLog is a Log that stores heartbeats between its batches.
type BeatingLog interface {
	// StopBeating stores a last heartbeat, and returns its number. Follow goes on.
	StopBeating(ctx context.Context) (last uint64, err error)
}

// Bucket returns nil unless the log has one now.
func (j *Journal) Bucket() Bucket {
	if j.log.buckets != nil {
		return j.log.buckets.Bucket()
	}
	return nil
}

// keepSyncing is the goroutine that syncs with the bucket. It is not the saver's, so that a
// bucket which does not answer holds up no checkpoint.
func (j *Journal) keepSyncing() {
	if j.log.buckets == nil {
		return
	}
	for {
		j.sleep(bucketPoll)
		err := j.syncBucket(false)
		if j.ctx.Err() != nil {
			return
		}
		if err != nil && !j.Stats().SyncFailing {
			j.cfg.Logger.Warn("cannot save the totals of usage in the bucket; trying again", "error", err)
		}
		j.noteFailing(&j.stats.SyncFailing, err != nil)
		j.noteFailing(&j.stats.BucketFull, errors.Is(err, ErrBucketFull))
	}
}

// syncBucket counts a failure as that of a save.
func (j *Journal) syncBucket(urgent bool) error {
	if j.deriver == nil || j.ctx.Err() != nil {
		return nil
	}
	err := j.deriver.SyncBucket(j.ctx, j.Bucket(), urgent)
	if err == nil || errors.Is(err, ErrBehind) { // then other nodes are saving
		return nil
	}
	j.countSave(&j.stats.SaveFailures)
	return err
}

// syncLast syncs at a stop.
//
// The bucket also records up to which message of the log the totals have counted. Later
// messages may expire before any node starts again, and nothing would then show that they were
// only heartbeats. So this node stores its last heartbeat, reads it, and syncs again (R2625).
// The totals are synced once before that, so that they do not depend on it.
func (j *Journal) syncLast() {
	err := j.syncBucket(true)
	if err == nil && j.Bucket() != nil && j.readFarewell() {
		err = j.syncBucket(true)
	}
	if err != nil {
		j.cfg.Logger.Warn("cannot save the totals of usage in the bucket", "error", err)
	}
}

// readFarewell stops this node's heartbeats with a last one, and reports whether the follower
// has read that within farewellWait. Only the writer calls it, once the journal is closing.
func (j *Journal) readFarewell() bool {
	if j.log.beating == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(j.ctx, farewellWait)
	defer cancel()
	last, err := j.log.beating.StopBeating(ctx)
	return err == nil && j.await(ctx, j.wakeWriter, func() bool { return j.stats.Applied >= last })
}
