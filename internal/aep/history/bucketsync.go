package history

import (
	"errors"
	"time"
)

// bucketPoll is the time between two syncs with the bucket. If all nodes are killed at once, the
// checkpoint and the log still have the usage since then.
const bucketPoll = 5 * time.Second

// bucket returns nil unless the log has one now.
func (j *Journal) bucket() Bucket {
	if log, ok := j.cfg.Log.(BucketLog); ok {
		return log.Bucket()
	}
	return nil
}

// keepSyncing is the goroutine that syncs with the bucket. It is not the saver's, so that a
// bucket which does not answer holds up no checkpoint.
func (j *Journal) keepSyncing() {
	if _, ok := j.cfg.Log.(BucketLog); !ok {
		return
	}
	for failing := false; ; {
		j.sleep(bucketPoll)
		err := j.syncBucket(false)
		if j.ctx.Err() != nil {
			return
		}
		if err != nil && !failing {
			j.cfg.Logger.Warn("cannot save the totals of usage in the bucket; trying again", "error", err)
		}
		failing = err != nil
	}
}

// syncBucket counts a failure as that of a save.
func (j *Journal) syncBucket(urgent bool) error {
	sink, ok := j.sink.(Deriver)
	if !ok || j.ctx.Err() != nil {
		return nil
	}
	err := sink.SyncBucket(j.ctx, j.bucket(), urgent)
	if err == nil || errors.Is(err, ErrBehind) { // then other nodes are saving
		return nil
	}
	j.countSave(&j.stats.SaveFailures)
	return err
}

// syncLast syncs at a stop.
func (j *Journal) syncLast() {
	if err := j.syncBucket(true); err != nil {
		j.cfg.Logger.Warn("cannot save the totals of usage in the bucket", "error", err)
	}
}
