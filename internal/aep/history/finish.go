package history

import (
	"slices"
	"time"
)

// finishCommits tells the submitters of the commits that have an outcome, oldest first. The
// writer or the follower calls it, whichever completes the outcome.
func (j *Journal) finishCommits() {
	j.finishMu.Lock()
	defer j.finishMu.Unlock()
	for {
		j.mu.Lock()
		c, err := j.outcomeLocked()
		j.mu.Unlock()
		if c == nil {
			return
		}
		if err == nil {
			for _, records := range c.unstored {
				// The fleet's earlier batches are applied, so this keeps its order.
				j.applyOwn(0, nil, &batch{records: records, holdsBack: j.log.isLocal()})
			}
		}
		if j.ctx.Err() != nil { // the sink may have stopped halfway
			return
		}
		j.finish(c, err)
	}
}

// outcomeLocked returns the oldest commit and its outcome, or nil if that is not known yet.
func (j *Journal) outcomeLocked() (*commit, error) {
	if len(j.commits) == 0 {
		return nil, nil
	}
	switch c := j.commits[0]; {
	case c.err != nil:
		return c, c.err
	case !c.stored || j.stats.Restoring:
		return nil, nil
	case c.isAppliedLocked(&j.stats):
		return c, nil
	case c.final && c.resets != j.stats.Resets:
		// A recovery began while the commit was being applied, and did not find the rest of it.
		// Appending it again could put it after the next commit, so its submitters must resend
		// their events instead.
		return c, ErrReplaced
	}
	return nil, nil
}

func (j *Journal) finish(c *commit, err error) {
	j.mu.Lock()
	j.commits = slices.Delete(j.commits, 0, 1)
	var report CommitReport
	if err == nil {
		took := time.Since(c.firstBegan)
		j.stats.CommitTime += took
		j.longest = max(j.longest, took)
		j.stats.Batches++
		j.stats.Records += int64(c.size.records)
	}
	if err == nil && len(c.batches) > 0 {
		report = c.report
		report.Work = time.Since(c.began) - report.Wait
	}
	calls := takeCallbacks(c.waiters)
	for _, w := range c.waiters {
		j.release(w)
	}
	clear(c.waiters) // the queue still holds this array
	if (len(j.queue) > 0 && j.due) || j.closing {
		j.wakeWriter.send()
	}
	j.mu.Unlock()
	calls.run(err)
	if j.commitSink != nil {
		j.commitSink.Committed(report)
	}
}

// applyOwn is apply for a batch that was submitted here.
func (j *Journal) applyOwn(number uint64, parts [][]byte, b *batch) {
	now := time.Since(j.made)
	for i := range b.records {
		b.records[i].Waited = now - b.records[i].arrived
		b.records[i].InCommit = b.holdsBack
	}
	j.apply(number, parts, b.records)
}
