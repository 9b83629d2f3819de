package history

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/fields"
)

const (
	// maxLoadFailures is how often a checkpoint may be out of reach before the log is read
	// without it.
	maxLoadFailures = 5
	// progressInterval is the time between two lines about a long recovery.
	progressInterval = 5 * time.Second
)

var errNotContinued = errors.New("the history no longer continues its checkpoint")

// begin starts a recovery: from the checkpoint if it is usable, or else from the oldest
// batch (R1604, R1605).
func (f *follower) begin(state State, reread context.CancelCauseFunc) error {
	s := &f.saver
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reread != nil {
		s.reread(nil)
	}
	s.store = nil
	s.reread = reread
	f.unusable = nil
	store := f.log.checkpoints
	start := Start{Log: state, Bucket: f.Bucket()}
	if store == nil || f.deriver == nil {
		return f.beginWithOldest(start)
	}
	s.savedAt = time.Now()
	s.restUntil = time.Time{}
	s.retry = false
	start.Saves = true
	start.Catalog = f.log.catalog
	if start.Catalog != nil {
		start.Usage = start.Catalog.AllUsage
	}
	var err error
	start.Items, err = store.Load(f.ctx)
	if err == nil {
		start.Salvage, err = f.resume(start)
	}
	unusable := errors.Is(err, ErrNoCheckpoint) || errors.Is(err, ErrDamaged) || errors.Is(err, errNotContinued)
	if unusable || (err != nil && start.Catalog == nil && !f.mayLoadAgain()) {
		s.checkpointID, s.number = rand.Uint64(), 0
		s.retry, f.unusable = true, err
		if start.Catalog != nil && !f.clear(start.Catalog) {
			f.loadFailures = 0
			return f.beginWithoutSaves(start)
		}
		err = f.beginWithOldest(start)
	}
	if err != nil && f.mayLoadAgain() {
		f.loadFailures++
		return fmt.Errorf("load the checkpoint: %w", err)
	}
	f.loadFailures = 0
	if err == nil {
		s.store = store
		return nil
	}
	// A catalog that is only out of reach stays as it is. It may be the only copy, and the
	// next start may reach it.
	f.unusable = err
	return f.beginWithoutSaves(start)
}

// mayLoadAgain reports whether a checkpoint that is out of reach gets another try.
func (f *follower) mayLoadAgain() bool { return f.loadFailures < maxLoadFailures || f.ctx.Err() != nil }

// beginWithoutSaves starts a recovery of the whole log that leaves the checkpoint as it is.
func (f *follower) beginWithoutSaves(start Start) error {
	return f.beginWithOldest(Start{Log: start.Log, Items: start.Items, Usage: start.Usage, Bucket: start.Bucket})
}

// clear makes room for a new checkpoint, and reports whether it could.
func (f *follower) clear(catalog Catalog) bool {
	err := catalog.Clear(f.ctx, f.saver.checkpointID)
	if err != nil {
		f.cfg.Logger.Warn("cannot begin a checkpoint, so the next start reads the whole history too", "error", err)
	}
	return err == nil
}

// beginWithOldest starts a recovery of the whole log.
func (f *follower) beginWithOldest(start Start) error {
	f.reset(start)
	if f.deriver == nil {
		return nil
	}
	f.sinkMu.Lock()
	defer f.sinkMu.Unlock()
	_, err := f.deriver.Open(f.ctx, start)
	return err
}

// reset empties the index and the sink.
func (f *follower) reset(start Start) {
	state := start.Log
	f.next, f.reportedAt = 0, time.Now()
	if state.First <= 1 || state.Drops.Common(state.First) < state.First-1 {
		f.next = max(state.First, 1) // the sink expects some fleet's whole log, so a trim must be noticed
	}
	f.erasedTo = state.Drops.deletions(state.First)
	f.saves = start.Saves
	f.update(func() { f.state, f.head = state, state.Start() })
	f.sinkMu.Lock()
	defer f.sinkMu.Unlock()
	f.placed, f.limits = state.Start(), state
	f.saver.bytes.Store(0)
	f.saver.deleted.Store(0)
	f.saver.lacksErasure.Store(false)
	f.index.reset(state, start.Saves, start.Catalog)
	f.AddErasures(ErasuresIn(start.Items...))
	f.cache.reset(state)
	f.ledger.reset(state, nil)
	f.sink.Reset(state)
}

// resume loads the checkpoint into the index and the sink. With an error, it may return
// what the sink has salvaged.
func (f *follower) resume(start Start) (*Salvage, error) {
	m, err := readMark(start)
	if err != nil {
		return nil, err
	}
	start.Log.Drops, err = f.checkContinues(m)
	if err != nil {
		return nil, err
	}

	f.reset(start)
	f.sinkMu.Lock()
	defer f.sinkMu.Unlock()
	f.placed = m.placed
	f.ledger.reset(start.Log, m.runs)
	f.ledger.trim(start.Log.First, start.Log.Drops.without(f.Erasures())) // what went while no relay ran is not counted
	if err := f.index.resume(m, start.Items); err != nil {
		return nil, err
	}
	start.Mark = &StartMark{Placed: m.placed, State: m.sink}
	if salvage, err := f.deriver.Open(f.ctx, start); err != nil {
		return salvage, err
	}
	f.saver.checkpointID, f.saver.number = m.checkpointID, m.number
	f.next = m.number + 1
	return nil, nil
}

// readMark finds the mark among a checkpoint's items.
func readMark(start Start) (*mark, error) {
	i := slices.IndexFunc(start.Items, func(it Item) bool { return it.ItemKey == markKey })
	if i < 0 {
		return nil, ErrNoCheckpoint
	}
	m := new(mark)
	if err := fields.Read(start.Items[i].Data, CheckpointVersion, m.describe); err != nil {
		return nil, fmt.Errorf("%w: the checkpoint's mark: %w", ErrDamaged, err)
	}
	m.placed.Log = Hash(start.Log.Boot)
	return m, nil
}

// checkContinues checks that recovery can go on from a checkpoint's mark: the log must be the
// same one, and still have every deletion after the mark. It returns which fleets' batches the
// log has dropped. It reads the log's state again, because another relay may have saved the
// mark since the state was last read.
func (f *follower) checkContinues(m *mark) (*Drops, error) {
	state, err := f.cfg.Log.State(f.ctx)
	if err != nil {
		return nil, err
	}
	if state.Drops.deletions(state.First) > m.number || state.Last < m.number {
		return nil, errNotContinued
	}
	status, err := f.statusInLog(f.ctx, m.placed, m.placed.Log, state.Last)
	if err == nil && status == Lost {
		err = errNotContinued
	}
	return state.Drops, err
}

// report says why a recovery begins with the oldest batch, and now and then how far it is.
func (f *follower) report(number uint64, parts [][]byte) {
	if f.live || len(parts) == 0 {
		return
	}
	if f.unusable != nil {
		f.cfg.Logger.Warn("reading the whole history, which may take a while", "reason", f.unusable)
		f.unusable = nil
	}
	if time.Since(f.reportedAt) >= progressInterval {
		first := min(f.First(), number)
		f.cfg.Logger.Info("reading the history back", "percent", 100*(number-first)/max(f.restoreTo-first, 1))
		f.reportedAt = time.Now()
	}
}

// saveFirst gives a new checkpoint its mark before the relay serves, so that a second relay
// on the same file does not begin another.
//
// It looks for the mark before it takes the saver's lock. After a kill, the recovered events
// often make a save due, and the start would wait for each of that save's commits.
func (f *follower) saveFirst() error {
	if f.log.catalog == nil || f.hasMark() {
		return nil
	}
	f.saver.mu.Lock()
	due := f.saver.store != nil && f.saver.retry
	f.saver.mu.Unlock()
	if !due {
		return nil
	}
	return f.saveIfDue(true)
}

// hasMark reports whether the catalog has a mark of the checkpoint that this relay has loaded
// or begun. Only the follower changes the checkpoint's id, so it needs no lock to read it.
func (f *follower) hasMark() bool {
	item, err := f.log.catalog.Get(markKey)
	if err != nil {
		return false
	}
	m, err := readMark(Start{Items: []Item{item}})
	return err == nil && m.checkpointID == f.saver.checkpointID
}
