package historystore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Swaps wait in a queue, and whichever commit comes next takes them: one of events, or one that
// a goroutine makes for them alone.
const (
	maxWaitingSwaps = 16384
	commitSwapBytes = 256 << 10
	swapExtraBytes  = 512 // about what a record takes beside its data
)

var errNoRecordRoom = fmt.Errorf("%w: the relay's disk has no room for another kept question", history.ErrBucketFull)

// swap is one call of Swap. Its results are the committer's until done is closed.
type swap struct {
	next     history.Stored
	revision uint64
	err      error
	done     chan struct{}
}

// Swap implements history.Records.
func (r *records) Swap(ctx context.Context, next history.Stored) (uint64, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	s := &swap{next: next, done: make(chan struct{})}
	if !r.enqueue(s) {
		return 0, history.ErrFull
	}
	select {
	case <-s.done:
		return s.revision, s.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (r *records) enqueue(s *swap) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) >= maxWaitingSwaps {
		return false
	}
	r.queue = append(r.queue, s)
	if !r.committing {
		r.committing = true
		go r.commitAll()
	}
	return true
}

// commitAll runs until the queue is empty. Swaps stay there until their commit has ended, so it
// also gets those that an append has failed to carry.
func (r *records) commitAll() {
	for r.keepsCommitting() {
		hasRun := false
		err := r.log.asWriter(context.Background(), func() error {
			hasRun = true
			return r.commitFront()
		})
		if !hasRun {
			r.log.writing.Lock()
			swaps, _ := r.front()
			r.finish(swaps, err)
			r.log.writing.Unlock()
		}
	}
}

func (r *records) keepsCommitting() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.committing = len(r.queue) > 0
	return r.committing
}

func (r *records) commitFront() error {
	swaps, bytes := r.front()
	if len(swaps) == 0 {
		return nil
	}
	err := r.log.writeLocked(bytes, nil, func(c *sqldb.Conn, t *totals) error { return r.apply(c, t, swaps) })
	r.finish(swaps, err)
	return err
}

// front returns the swaps of the next commit. It needs Log.writing, as do all that follow.
func (r *records) front() (swaps []*swap, bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for ; n < len(r.queue) && bytes < commitSwapBytes; n++ {
		bytes += len(r.queue[n].next.Data) + swapExtraBytes
	}
	return slices.Clone(r.queue[:n]), bytes
}

// toCarry returns the swaps that a commit of events takes along. On a nearly full volume it
// takes none, because room is made for the events alone.
func (r *records) toCarry() []*swap {
	if !r.mayCarry || r.log.db.Room() != math.MaxInt64 {
		return nil
	}
	swaps, _ := r.front()
	return swaps
}

// finish ends the swaps at the queue's front with the result of their commit.
func (r *records) finish(swaps []*swap, err error) {
	if len(swaps) == 0 {
		return
	}
	r.mayCarry = err == nil
	r.mu.Lock()
	r.queue = slices.Delete(r.queue, 0, len(swaps))
	r.mu.Unlock()
	for _, s := range swaps {
		if err != nil {
			s.revision, s.err = 0, err
		}
		close(s.done)
	}
	r.announce()
}

// apply makes the swaps within a transaction, which may be repeated.
func (r *records) apply(c *sqldb.Conn, t *totals, swaps []*swap) error {
	if len(swaps) == 0 {
		return nil
	}
	revision, _, err := schema.Number(c, recordsToKey)
	if err != nil {
		return err
	}
	err = r.log.checkLogRoom(c, t, space{spare: math.MaxInt64})
	isFull := errors.Is(err, errNoLogRoom)
	if err != nil && !isFull {
		return err
	}
	now := r.log.cfg.Now()
	for _, s := range swaps {
		s.revision, s.err = 0, errNoRecordRoom
		if isFull && s.next.Revision == 0 {
			continue
		}
		revision = max(revision+1, now.UnixMicro())
		changed, err := writeRecord(c, s.next, revision, now.UnixMilli())
		if err == nil && changed > 0 && s.next.Scrub {
			err = schema.SetNumber(c, scrubToKey, revision)
		}
		if err != nil {
			return err
		}
		s.err = history.ErrBehind
		if changed > 0 {
			s.revision, s.err = uint64(revision), nil
		}
	}
	return schema.SetNumber(c, recordsToKey, revision)
}

// writeRecord changes no row unless the record still has the revision that s names.
func writeRecord(c *sqldb.Conn, s history.Stored, revision, millis int64) (changed int64, err error) {
	const (
		holderOf = "SELECT number FROM question_holders WHERE fleet = ? AND NOT erased"
		columns  = "revision, changed, live, charge, until, era, data"
		insert   = "INSERT INTO questions (" + columns + ", id, holder) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING"
		update   = "UPDATE questions SET (" + columns + ") = (?, ?, ?, ?, ?, ?, ?) WHERE id = ? AND revision = ? AND holder = (" + holderOf + ")"
	)
	values := []any{revision, millis, s.Live, s.Charge, s.Until.UnixMilli(), s.Era, s.Data, s.ID}
	if s.Revision != 0 {
		return c.Change(update, append(values, s.Revision, s.Fleet)...)
	}
	holder, err := c.Int(holderOf, s.Fleet)
	if errors.Is(err, sql.ErrNoRows) {
		holder, err = c.Int("INSERT INTO question_holders (fleet, era) VALUES (?, ?) RETURNING number", s.Fleet, s.Era)
	}
	if err != nil {
		return 0, err
	}
	return c.Change(insert, append(values, holder)...)
}
