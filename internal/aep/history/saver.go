package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/fields"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

const (
	// A checkpoint is due after saveBytes of events, which bounds what a start reads, or
	// after 1/saveShare of the log's size or age, so that retention seldom has to ask for one.
	saveBytes = 16 << 20
	saveShare = 8
	// A catalog's saves share one write lock with the commits. Each rewrites every changed summary,
	// so its cost follows the sessions, and not the events. After a save, the saver therefore rests:
	// for restFactor times as long as it took, the events' size makes no save due below restBytes.
	restFactor = 9
	restBytes  = 32 << 20
	// longestUnsaved bounds the wait on a quiet relay.
	longestUnsaved = 10 * time.Minute
	savePoll       = time.Second
	// behindPause lets this relay catch up with another that shares the file.
	behindPause = 100 * time.Millisecond
)

var errKnowsLess = errors.New("another relay has saved a checkpoint with events that this one has never read")

// Deriver is a Sink whose state a Journal keeps in checkpoints, if its Log can store them.
// Upkeep and SyncBucket may overlap any other call, and ItemSource says what may overlap Apply.
type Deriver interface {
	Sink
	ItemSource
	// Open follows Reset, whether or not there are checkpoints. The sink is then given the
	// batches after start.Mark, or all. An item may already reflect some of them.
	//
	// A start without a mark fails only if it would save over totals that are out of reach.
	// Another Reset follows a failure, and if the checkpoint is replaced, the next Open gets
	// back what this one could salvage from it, or nil.
	Open(ctx context.Context, start Start) (*Salvage, error)
	// SyncBucket takes from a bucket what other nodes know better, and writes what it lacks.
	// Unless urgent, it may leave that to another node. The bucket is nil while a BucketLog
	// has none. It may overlap any other call.
	SyncBucket(ctx context.Context, bucket Bucket, urgent bool) error
}

// ItemSource is the part of a Deriver that a save reads. UsageItems and FleetUsageItems may
// overlap Apply, and so may Item for a summary or for totals.
type ItemSource interface {
	// SettleUsage precedes UsageItems, between two batches.
	SettleUsage()
	// UsageItems returns the items that outlast a checkpoint and have changed, or all of them.
	// None is stored later than another item.
	UsageItems(whole bool) []Item
	// FleetUsageItems returns those of one fleet that have changed.
	FleetUsageItems(fleet string) []Item
	// Cut returns the state that has no item, and the keys of the items that have changed
	// since they were saved, or of all.
	Cut(whole bool) (state []byte, keys []ItemKey)
	// Item returns the current value of a key, without Data if it is gone.
	Item(key ItemKey) Item
	// Saved says that a value is stored.
	Saved(Item)
	// Discard says that no change needs saving, because the next save is whole.
	Discard()
	// Upkeep drops what is too old, and reports whether that calls for a save.
	Upkeep() (due bool)
	// MayRest reports whether a save may be put off; see restFactor. It may overlap Apply.
	MayRest() bool
}

// saver knows when a checkpoint is due, and where the last one ended. It saves while events
// go on, so that a start reads little and a trim takes nothing from a summary (R1600 to R1603).
type saver struct {
	wake  signal
	ended signal // a save has succeeded or failed

	// Atomic. What the sink has got since the last save began.
	bytes   atomic.Int64
	deleted atomic.Uint64 // the last batch with a deletion marker

	lacksErasure atomic.Bool // see ExpectErasures

	mu chanlock.Mutex // held during a save or a load; taken before the journal's sinkMu
	// Guarded by mu.
	store        Checkpoints // nil if there are none
	checkpointID uint64
	number       uint64 // of the last mark
	savedAt      time.Time
	restUntil    time.Time // see restFactor
	retry        bool      // a save has failed, or the sink has asked for one
	// The erasures as of the start of the latest save, and of the latest complete save.
	cutErasures, savedErasures Erasures
	// reread ends the follower's Follow, so that it loads the checkpoint again.
	reread context.CancelCauseFunc
}

// note counts a stored batch.
func (s *saver) note(end Cursor, records []Record, state State) {
	bytes := int64(1)
	for i := range records {
		bytes += int64(len(records[i].Text))
		if records[i].Kind.IsMarker() {
			s.deleted.Store(end.Batch)
			s.wake.send()
		}
	}
	// A saver that rests must wake too, or it would notice the other reasons only at its next poll.
	if s.bytes.Add(bytes) >= dueBytes(state) {
		s.wake.send()
	}
}

func dueBytes(state State) int64 {
	if state.MaxBytes == 0 {
		return saveBytes
	}
	return min(saveBytes, state.MaxBytes/saveShare)
}

// keepSaving is the goroutine that writes checkpoints.
func (j *Journal) keepSaving() {
	store := j.log.checkpoints
	if store == nil {
		return
	}
	timer := time.NewTimer(savePoll)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			timer.Reset(tick.Until(savePoll))
		case <-j.saver.wake:
		case <-j.ctx.Done():
			return
		}
		err := j.saveIfDue(false)
		overtaken := store.Overtaken()
		j.mu.Lock()
		j.stats.Overtaken = overtaken
		j.mu.Unlock()
		switch {
		case errors.Is(err, ErrBehind):
			j.sleep(behindPause)
			j.saver.wake.send()
		case err != nil:
			j.sleep(savePoll)
		}
	}
}

// awaitSave lets an append wait for the save that the log has asked for. The wait is short,
// because another relay may be the one that saves.
func (j *Journal) awaitSave() {
	j.saver.wake.send()
	select {
	case <-j.saver.ended:
	case <-time.After(j.cfg.Retry):
	case <-j.ctx.Done():
	}
}

// saveLast saves a checkpoint at a stop. A cluster's log may then ask for a second save, whose
// mark also covers the messages of the first. saveLast waits briefly, so that this relay has
// read those.
func (j *Journal) saveLast() {
	store := j.log.checkpoints
	if store == nil {
		return
	}
	err := j.saveIfDue(true)
	if err == nil && store.Turn() == SaveNow {
		j.sleep(behindPause)
		_ = j.saveIfDue(true) // it logs a failure
	}
}

// saveIfDue saves a checkpoint if it is time for one. With now, any change is a reason.
func (j *Journal) saveIfDue(now bool) error {
	s := &j.saver
	s.mu.Lock()
	defer s.mu.Unlock()
	hasCatalog := j.log.catalog != nil
	restoring := j.Stats().Restoring
	if s.store == nil {
		if !restoring {
			j.releaseTrims() // no save is coming
		}
		return nil
	}
	if restoring && !hasCatalog {
		return nil
	}
	if !restoring && j.deriver.Upkeep() {
		s.retry = true
	}
	turn := s.store.Turn()
	if turn == LoadAgain || s.lacksErasure.Load() {
		s.store = nil
		s.reread(fmt.Errorf("%w: %w", ErrLost, errKnowsLess))
		return nil
	}
	if turn == SaveNothing {
		j.discardLocked()
		return nil
	}
	asked := turn == SaveWhole || (turn == SaveNow && j.Stats().Applied > s.number)
	if !asked && !j.isDueLocked(now) {
		return nil
	}
	began := time.Now()
	err := j.saveLocked(turn == SaveWhole)
	s.retry = err != nil
	switch {
	case err == nil:
		// JetStream trims without asking for a save, and a start's saves free the evicted summaries.
		if hasCatalog && !restoring {
			s.restUntil = s.savedAt.Add(j.restAfter(s.savedAt.Sub(began)))
		}
		j.countSave(&j.stats.Saves)
		j.noteFailing(&j.stats.SaveFailing, false)
	case errors.Is(err, ErrBehind), j.ctx.Err() != nil:
	case errors.Is(err, ErrSuperseded):
		s.store = nil
		s.reread(errors.Join(ErrReplaced, err))
	default:
		if !j.Stats().SaveFailing {
			j.cfg.Logger.Warn("cannot save the checkpoint; trying again", "error", err)
		}
		j.noteFailing(&j.stats.SaveFailing, true)
		j.releaseTrims()
		j.countSave(&j.stats.SaveFailures)
	}
	if err != nil && !hasCatalog {
		j.discardLocked()
	}
	return err
}

// restAfter returns how long to rest after a save that has just ended.
//
// After a rest, a save may begin only when a trim asks for it. The log can then take twice
// dueBytes before publishers wait (R2601). If that much arrives during a save, as with a slow disk
// and a noisy fleet, the next save must not begin any later.
func (j *Journal) restAfter(took time.Duration) time.Duration {
	if j.saver.bytes.Load() >= 2*dueBytes(j.State()) {
		return 0
	}
	return restFactor * took
}

// releaseTrims keeps ingest and erasure from waiting for a save that fails (R2603).
func (j *Journal) releaseTrims() {
	if j.log.catalog != nil {
		j.log.catalog.SaveFailed()
	}
}

// countSave ends a save. counter is a field of the journal's stats.
func (j *Journal) countSave(counter *int64) {
	j.mu.Lock()
	*counter++
	j.mu.Unlock()
	j.saver.ended.send()
}

// noteFailing sets a field of the journal's stats.
func (j *Journal) noteFailing(field *bool, failing bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	*field = failing
}

func (j *Journal) isDueLocked(now bool) bool {
	s, state := &j.saver, j.State()
	bytes := s.bytes.Load()
	due := dueBytes(state)
	if time.Now().Before(s.restUntil) && j.deriver.MayRest() {
		due = restBytes
	}
	if s.retry || s.deleted.Load() != 0 || bytes >= due {
		return true
	}
	longest := longestUnsaved
	if state.MaxAge > 0 {
		longest = min(longest, state.MaxAge/saveShare)
	}
	// A full volume trims long before the log has its size.
	first := j.First()
	nearTrim := first > 1 && s.number < (first+j.Stats().Applied)/2
	return bytes > 0 && (now || nearTrim || time.Since(s.savedAt) >= longest)
}

func (j *Journal) discardLocked() {
	j.sinkMu.Lock()
	defer j.sinkMu.Unlock()
	j.saver.bytes.Store(0)
	j.saver.deleted.Store(0)
	j.index.discard()
	j.deriver.Discard()
}

// saveLocked saves a checkpoint. Between two batches, it captures the mark and the keys of the
// items to save. It then encodes and stores the items part by part while the journal goes on,
// and stores the mark last.
func (j *Journal) saveLocked(whole bool) error {
	s := &j.saver
	m := mark{checkpointID: s.checkpointID, number: j.Stats().Applied}
	j.sinkMu.Lock()
	m.placed = j.placed
	m.number = max(m.number, m.placed.Batch)
	m.runs = j.ledger.copyRuns()
	s.cutErasures = j.Erasures()
	m.hasErasures = len(s.cutErasures) > 0
	keys := j.index.cut(&m, whole)
	state, sinkKeys := j.deriver.Cut(whole)
	s.bytes.Store(0)
	deleted := s.deleted.Swap(0)
	stopped := j.ctx.Err() // the sink may have stopped halfway through a batch
	j.sinkMu.Unlock()
	if stopped != nil {
		return stopped
	}
	m.sink = state
	slices.SortFunc(sinkKeys, ItemKey.compare)
	keys = slices.Concat(keys, sinkKeys)
	markItem := Item{ItemKey: markKey, At: Cursor{Batch: m.number}, Data: fields.Write(CheckpointVersion, m.describe)}

	var size partSize
	for p := (Part{First: true, Whole: whole, Number: m.number, Deleted: deleted, CheckpointID: s.checkpointID}); !p.Last; p.First = false {
		keys = j.fillPart(&p, keys, size)
		items := p.Items
		p.Last = len(keys) == 0
		if p.Last {
			p.Items = append(items, markItem)
		}
		if p.First {
			p.Items = append(j.unsavedErasures(whole), p.Items...)
		}
		err := j.ctx.Err()
		if err == nil {
			err = s.store.Save(j.ctx, p)
		}
		if err != nil {
			s.deleted.CompareAndSwap(0, deleted)
			return err
		}
		j.betweenBatches(func() { j.noteSaved(items) })
		if j.log.catalog != nil {
			size.noteWait(j.log.catalog.SaveWait())
		}
	}
	s.number, s.savedAt = m.number, time.Now()
	s.savedErasures = s.cutErasures
	return nil
}

// noteSaved runs between two batches.
func (j *Journal) noteSaved(items []Item) {
	for _, it := range items {
		if j.erasedSinceCut(it.Fleet) {
			continue
		}
		if it.Kind.ofIndex() {
			j.index.saved(it)
		} else {
			j.deriver.Saved(it)
		}
	}
}

// compare orders the keys of a save, so that consecutive items share database pages in a
// catalog. Totals of usage come before summaries. A replay skips the events that a saved
// summary has, so if the save ended early, totals that came later would never get them.
func (k ItemKey) compare(other ItemKey) int {
	if k.Kind.IsUsage() != other.Kind.IsUsage() {
		if k.Kind.IsUsage() {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(k.Kind, other.Kind), cmp.Compare(k.Fleet, other.Fleet), cmp.Compare(k.Name, other.Name))
}

func (k ItemKind) ofIndex() bool { return k == ItemSegment || k == ItemDeletion }
