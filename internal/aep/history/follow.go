package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// startWaits is how many times Config.Wait the first recovery may fail without
// progress before Start gives up.
const startWaits = 5

// A relay that keeps falling behind another loads its checkpoint at most maxReloads times
// in a reloadPeriod. Each time ends the streams of all fleets.
const (
	maxReloads   = 3
	reloadPeriod = time.Minute
)

// follower is the goroutine that reads the log into the sink.
type follower struct {
	*Journal
	next         uint64 // 0 for the oldest
	restoreTo    uint64 // the last number of the current recovery
	hasState     bool   // the current recovery has begun
	live         bool   // and is complete
	wasLive      bool
	failingSince time.Time
	unpacker     unpacker
	erasedTo     uint64 // the deletions up to here were done before the sink got anything

	following    context.Context // ends when the current recovery's state is of no more use
	saves        bool            // the current recovery has checkpoints
	loadFailures int
	unusable     error // why the checkpoint is not used, until that is logged
	reportedAt   time.Time
	reloads      int // since reloadsFrom
	reloadsFrom  time.Time
}

func (f *follower) run() {
	for {
		switch err := f.follow(); {
		case f.ctx.Err() != nil:
			return
		case errors.Is(err, ErrVersion), errors.Is(err, ErrDamaged):
			f.stop(err)
			return
		case f.hasState && (errors.Is(err, ErrLost) || errors.Is(err, ErrReplaced)):
			f.cfg.Logger.Warn("ending all streams to read the history back", "reason", err)
			f.next = 0
			f.hasState = false
			f.live = false
			f.update(func() {
				f.stats.Applied, f.stats.Restoring = 0, true
				f.stats.Resets++
				if errors.Is(err, ErrReplaced) {
					f.forgetAppliedLocked()
				}
			})
		case f.failingSince.IsZero():
			f.failingSince = time.Now()
			f.cfg.Logger.Warn("cannot read the history; trying again", "error", err)
		case !f.wasLive && time.Since(f.failingSince) > startWaits*f.cfg.Wait:
			f.stop(fmt.Errorf("cannot read the history: %w", err))
			return
		}
		f.pause()
	}
}

// follow reads until the log fails. It starts a recovery if one is due.
func (f *follower) follow() error {
	if !f.hasState {
		state, err := f.cfg.Log.State(f.ctx)
		if err != nil {
			return err
		}
		following, reread := context.WithCancelCause(f.ctx)
		if err := f.begin(state, reread); err != nil {
			reread(nil)
			return err
		}
		f.hasState = true
		f.restoreTo = state.Last
		f.following = following
		if f.next > 0 {
			f.advance(f.next-1, nil)
		}
	}
	var err error
	if f.log.fleets != nil {
		err = f.log.fleets.FollowPast(f.following, f.next, f.deliver, f.passHole)
	} else {
		err = f.cfg.Log.Follow(f.following, f.next, f.deliver)
	}
	return cmp.Or(context.Cause(f.following), err)
}

func (f *follower) deliver(number uint64, parts [][]byte) error {
	f.failingSince = time.Time{}
	if f.next == 0 { // retention may have gone on since State
		f.index.begin(number + 1 - uint64(min(len(parts), 1)))
	}
	f.report(number, parts)
	own := f.receiveOwn(parts)
	if own != nil {
		f.applyOwn(number, parts, own)
	} else if err := f.applyPacked(number, parts); errors.Is(err, ErrDamaged) {
		f.skip(number, parts)
	} else if err != nil {
		return fmt.Errorf("batch %d: %w", number, err)
	}
	if err := f.ctx.Err(); err != nil {
		return err // the sink may have stopped halfway
	}
	f.advance(number, own)
	return nil
}

// receiveOwn returns the batch of a commit in progress if the parts are its own, and lets
// the writer go on.
func (f *follower) receiveOwn(parts [][]byte) *batch {
	if len(parts) == 0 {
		return nil
	}
	h, err := readHeader(parts[0])
	if err != nil || h.id.writer != f.writer {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.commits {
		b := c.batchLocked(h.id)
		if b == nil {
			continue
		}
		b.received = true
		if c.stored && !c.final {
			f.wakeWriter.send()
		}
		return b
	}
	return nil
}

// passHole continues after batches that retention dropped before they were read, and reports
// the loss for their fleets. It fails with ErrLost instead, which starts a recovery, if a
// deletion may be among them (R1815), or if another relay's checkpoint has their events.
func (f *follower) passHole(h Hole) error {
	if missed := h.Drops.deletions(0); missed >= h.From && missed > f.erasedTo {
		return ErrLost
	}
	if f.isSavedAhead(h) && f.takeReload() {
		return fmt.Errorf("%w: %w", ErrLost, errKnowsLess)
	}
	fleets := maps.Clone(h.Drops.Fleets)
	maps.DeleteFunc(fleets, func(_ string, d Drop) bool { return d.Batch < h.From })
	f.failingSince = time.Time{}
	f.index.noteDrops(h.Drops)

	f.sinkMu.Lock()
	f.placed = f.placed.afterHole(h.To)
	f.saver.note(f.placed, nil, f.limits)
	f.sink.Dropped(f.placed, fleets)
	f.sinkMu.Unlock()
	f.advance(h.To, nil)
	return nil
}

// isSavedAhead reports whether another relay has saved a checkpoint that includes events in a
// hole. If this relay went on without loading it, its next save would replace that checkpoint
// with a less complete one (R2605).
func (f *follower) isSavedAhead(h Hole) bool {
	if f.log.catalog == nil || !f.saves {
		return false
	}
	mark, err := f.log.catalog.Get(markKey)
	return err == nil && mark.At.Batch >= h.From
}

// takeReload reports whether the checkpoint may be loaded once more.
func (f *follower) takeReload() bool {
	if time.Since(f.reloadsFrom) >= reloadPeriod {
		f.reloads, f.reloadsFrom = 0, time.Now()
	}
	f.reloads++
	return f.reloads <= maxReloads
}

func (f *follower) applyPacked(number uint64, parts [][]byte) error {
	if len(parts) == 0 { // only the number advances
		return nil
	}
	records, err := f.unpacker.unpack(parts)
	if err != nil {
		return err
	}
	if number <= f.restoreTo {
		records = slices.DeleteFunc(records, func(r Record) bool { return r.Kind == KindTransient })
	}
	f.apply(number, parts, records)
	clear(records)
	return nil
}

// skip reports a batch that the log holds intact but that does not unpack.
// Stopping instead would keep every node down until retention removes it.
func (f *follower) skip(number uint64, parts [][]byte) {
	f.sinkMu.Lock()
	f.placed = endOf(f.placed, number, parts)
	f.index.add(f.placed, nil)
	f.saver.note(f.placed, nil, f.limits)
	f.sink.Skipped(f.placed)
	f.sinkMu.Unlock()
	f.countDamage(number, parts)
}

func (j *Journal) countDamage(number uint64, parts [][]byte) {
	if isLoss(parts) {
		return
	}
	j.mu.Lock()
	j.stats.Damaged++
	n := j.stats.Damaged
	j.mu.Unlock()
	if n&(n-1) == 0 { // the 1st, 2nd, 4th, ...
		j.cfg.Logger.Error("skipped a damaged batch of the history; its events are lost", "number", number, "skipped", n)
	}
}

// advance records that the sink has everything up to number.
func (f *follower) advance(number uint64, own *batch) {
	f.next = number + 1
	if !f.live && number >= f.restoreTo {
		f.live, f.wasLive = true, true
		_ = f.saveFirst() // the saver tries again, and logs why
		f.sinkMu.Lock()
		f.sink.Restored()
		f.sinkMu.Unlock()
		defer f.restored.send()
	}
	f.update(func() {
		f.stats.Applied = number
		f.stats.Restoring = !f.live
		f.head = f.placed // only this goroutine changes placed
		if own != nil {
			own.applied = true
		}
	})
}

// update runs change under mu, wakes the goroutines that may wait for it, and finishes the
// commits that it completes.
func (f *follower) update(change func()) {
	f.mu.Lock()
	wasRestoring := f.stats.Restoring
	change()
	awaitsFollower := len(f.commits) > 0 && !f.commits[len(f.commits)-1].final
	if awaitsFollower || wasRestoring || f.closing { // at a stop, it waits for its last heartbeat
		f.wakeWriter.send()
	}
	if len(f.asked)+len(f.barriers) > 0 {
		f.wakeBarriers.send()
	}
	c, _ := f.outcomeLocked()
	f.mu.Unlock()
	if c != nil {
		f.finishCommits()
	}
}

// apply places and indexes the records of a batch, and hands them to the sink. A
// batch of only transient records needs no number and no parts.
func (j *Journal) apply(number uint64, parts [][]byte, records []Record) {
	if len(records) == 0 {
		return
	}
	j.sinkMu.Lock()
	defer j.sinkMu.Unlock()
	if after := place(records, j.placed, endOf(j.placed, number, parts)); after != j.placed {
		j.placed = after
		j.index.add(after, records)
		if records[0].Kind == KindErase {
			j.applyErasure(&records[0])
		}
		j.cache.erase(records)
		j.ledger.add(after, records)
		j.saver.note(after, records, j.limits)
	}
	j.sink.Apply(j.ctx, records)
}
