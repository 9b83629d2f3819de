package syncstore

import (
	"database/sql"
)

// compaction walks the stream index in order and deletes every event that is
// followed by another of its stream (S37), in slices (S38). It is a step shared
// by three requests: compactAll, compactFirst, and tests.
//
// A row is compared with its successor in the transaction that deletes it, so a
// stream's newest event survives whatever is pushed between slices. Events
// added behind the scan are left to the next run.
type compaction struct {
	// only is one owner, or empty for all.
	only string
	// at is the committed position; ahead includes the open transaction.
	at, ahead walk
}

// walk is the progress of a compaction.
type walk struct {
	owner, stream, event string
	readCount            int // rows read so far
	Reclaimed
}

// streamRow is one entry of the stream index.
type streamRow struct {
	seq                  int64
	owner, stream, event string
}

const (
	selectStreamsAll = `SELECT seq, owner_id, stream_id, event_id FROM events INDEXED BY events_stream
		WHERE stream_id IS NOT NULL AND (owner_id, stream_id, event_id) > (?, ?, ?)
		ORDER BY owner_id, stream_id, event_id LIMIT ?`
	selectStreamsOwner = `SELECT seq, owner_id, stream_id, event_id FROM events INDEXED BY events_stream
		WHERE stream_id IS NOT NULL AND owner_id = ? AND (stream_id, event_id) > (?, ?)
		ORDER BY stream_id, event_id LIMIT ?`
)

// compactBatchRows is how many rows are read at once. A slice ends only between
// reads, so no read is wasted.
const compactBatchRows = 50

// step is one slice. more is false when the walk has reached its end.
func (c *compaction) step(w *writer) (more bool, err error) {
	began := w.now()
	c.ahead = c.at
	credits := make(map[string]*credit)
	for {
		if more, err = c.compactBatch(w, credits); err != nil {
			return false, err
		}
		if !more || c.ahead.readCount-c.at.readCount >= sliceRows || w.now().Sub(began) >= sliceTime {
			return more, w.applyCredits(credits)
		}
	}
}

// compactBatch reads the next rows and deletes those that are superseded.
func (c *compaction) compactBatch(w *writer, credits map[string]*credit) (more bool, err error) {
	rows, err := c.read(w)
	if err != nil {
		return false, err
	}
	for i := 0; i+1 < len(rows); i++ {
		r, after := &rows[i], &rows[i+1]
		if r.owner == after.owner && r.stream == after.stream {
			if err := c.remove(w, r, credits); err != nil {
				return false, err
			}
		}
		c.ahead.owner = r.owner
		c.ahead.stream = r.stream
		c.ahead.event = r.event
	}
	// The last row read is compared with the next batch, if there is one.
	return len(rows) == compactBatchRows, nil
}

func (c *compaction) read(w *writer) ([]streamRow, error) {
	query, first := selectStreamsAll, c.ahead.owner
	if c.only != "" {
		query, first = selectStreamsOwner, c.only
	}
	rows := make([]streamRow, 0, compactBatchRows)
	err := w.db.Rows(query, []any{first, c.ahead.stream, c.ahead.event, compactBatchRows}, func(s *sql.Rows) error {
		var r streamRow
		err := s.Scan(&r.seq, &r.owner, &r.stream, &r.event)
		rows = append(rows, r)
		return err
	})
	c.ahead.readCount += len(rows)
	return rows, err
}

// credit is what a slice has freed for one owner.
type credit struct {
	closed        bool
	events, bytes int64
}

// remove deletes one superseded event. The rows of a closed owner are left to
// its sweep: they are charged to nobody.
func (c *compaction) remove(w *writer, r *streamRow, credits map[string]*credit) error {
	got := credits[r.owner]
	if got == nil {
		closed, err := w.db.Int("SELECT closed_at IS NOT NULL FROM owners WHERE owner_id = ?", r.owner)
		if err != nil {
			return err
		}
		got = &credit{closed: closed != 0}
		credits[r.owner] = got
	}
	if got.closed {
		return nil
	}
	size, err := w.db.Int("DELETE FROM events WHERE seq = ? RETURNING bytes", r.seq)
	if err != nil {
		return err
	}
	w.pages += 3
	got.events++
	got.bytes += size
	c.ahead.DeletedEvents++
	c.ahead.ReclaimedBytes += size
	return nil
}

// applyCredits subtracts a slice's deletions from the owners' usage and the
// total.
func (w *writer) applyCredits(credits map[string]*credit) error {
	for owner, got := range credits {
		if got.events == 0 {
			continue
		}
		if err := w.db.Exec(`UPDATE owners SET stored_bytes = stored_bytes - ?,
			event_count = event_count - ? WHERE owner_id = ?`, got.bytes, got.events, owner); err != nil {
			return err
		}
		w.cur.total -= got.bytes
	}
	return nil
}

// keepProgress adopts the slice's progress after its commit.
func (c *compaction) keepProgress(w *writer) {
	w.s.stats.compacted(c.ahead.DeletedEvents-c.at.DeletedEvents, c.ahead.ReclaimedBytes-c.at.ReclaimedBytes)
	c.at = c.ahead
}

// compactAll is one compaction of all owners (S37).
type compactAll struct {
	compaction
	waiters []func(Reclaimed, error)
}

func (c *compactAll) internal()    {}
func (c *compactAll) bytes() int64 { return 0 }

func (c *compactAll) apply(w *writer) (bool, error) {
	more, err := c.step(w)
	if err != nil || more {
		return more, err
	}
	return false, setMeta(w.db, metaCompacted, w.now().UnixMilli())
}

func (c *compactAll) committed(w *writer) { c.keepProgress(w) }

func (c *compactAll) answer(w *writer, err error) {
	w.compacting = nil
	for _, done := range c.waiters {
		if err != nil {
			done(Reclaimed{}, err)
			continue
		}
		done(c.at.Reclaimed, nil)
	}
}

// maxCompactWaiters limits the callers that wait for one run.
const maxCompactWaiters = 1000

// compactRequest starts a run or joins the running one.
type compactRequest struct{ done func(Reclaimed, error) }

func (c *compactRequest) bytes() int64 { return 0 }

func (c *compactRequest) apply(w *writer) (bool, error) {
	if w.compacting != nil && len(w.compacting.waiters) >= maxCompactWaiters {
		return false, ErrBusy
	}
	return false, nil
}

func (c *compactRequest) committed(w *writer) {
	if w.compacting == nil {
		w.compacting = &compactAll{}
		w.background = append(w.background, w.compacting)
	}
	w.compacting.waiters = append(w.compacting.waiters, c.done)
}

func (c *compactRequest) answer(_ *writer, err error) {
	if err != nil {
		c.done(Reclaimed{}, err)
	}
}

// compactFirst compacts one owner, then retries its requests that found no
// room (S23a). Each owner has at most one.
type compactFirst struct {
	compaction
	then []request
}

// maxCompactedOwners limits writer.compactedOwners, which is cleared when full.
const maxCompactedOwners = 1024

// compactThen compacts r's owner and then retries r. It reports false if that
// would not help, because the owner has no new events since its last
// compaction.
func (w *writer) compactThen(owner string, r request) bool {
	if _, ok := w.compactedOwners[owner]; ok {
		return false
	}
	c := w.quotaCompactions[owner]
	if c == nil {
		c = &compactFirst{compaction: compaction{only: owner}}
		w.quotaCompactions[owner] = c
		w.background = append(w.background, c)
	}
	c.then = append(c.then, r)
	return true
}

func (c *compactFirst) internal()                     {}
func (c *compactFirst) bytes() int64                  { return 0 }
func (c *compactFirst) apply(w *writer) (bool, error) { return c.step(w) }
func (c *compactFirst) committed(w *writer)           { c.keepProgress(w) }

func (c *compactFirst) answer(w *writer, err error) {
	delete(w.quotaCompactions, c.only)
	if err == nil {
		if len(w.compactedOwners) >= maxCompactedOwners {
			clear(w.compactedOwners)
		}
		w.compactedOwners[c.only] = struct{}{}
	}
	for _, r := range c.then {
		if err != nil {
			w.finish(r, err)
			continue
		}
		w.background = append(w.background, r)
	}
}
