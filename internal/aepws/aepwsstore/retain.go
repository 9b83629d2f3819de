package aepwsstore

import (
	"cmp"
	"database/sql"
	"time"
)

// Limits of retention work. A slice occupies the writer for at most sliceTime
// plus one batch. A batch is limited by rows, and by bytes because overflow
// pages are freed one by one.
const (
	sliceTime  = 10 * time.Millisecond
	batchRows  = 64
	batchBytes = 2 << 20
)

// Bounds of the writer's sleep: retention by age is as exact as minSleep, and a
// clock that jumps is noticed within maxSleep.
const (
	minSleep = time.Second
	maxSleep = time.Minute
)

const (
	selectRetention = "SELECT seq, bytes, stored_at FROM events ORDER BY seq LIMIT ?"
	selectDate      = "SELECT stored_at FROM events WHERE seq >= ? ORDER BY seq LIMIT 1"
	deleteUpTo      = "DELETE FROM events WHERE seq <= ?"
)

// overLimit reports whether a retention limit (B62) is exceeded at now, in Unix
// milliseconds.
func (c *counters) overLimit(cfg *Config, now int64) bool {
	switch {
	case c.events == 0:
		return false
	case c.events > cfg.MaxEvents, c.bytes > cfg.MaxBytes && c.events > 1:
		return true
	}
	return now-c.date(now) > cfg.MaxAge.Milliseconds()
}

// date returns the time from which the oldest event ages. Its own counts again as
// soon as it is past, because it may have been the clock that was wrong.
func (c *counters) date(now int64) int64 {
	if c.oldestAt > now {
		return cmp.Or(c.laterAt, c.oldestAt)
	}
	return c.oldestAt
}

// redate keeps an oldest event that is dated in the future from holding back the others.
func (w *writer) redate(c *counters) error {
	at, err := w.db.Writer.StoredBy(selectDate, c.oldest, c.oldestAt, w.l.cfg.Now())
	if err == nil {
		c.laterAt = at
	}
	return err
}

// due returns the time until retention has work, or 0 if it has some now.
func (w *writer) due() time.Duration {
	if w.db == nil || w.saved.events == 0 {
		return maxSleep
	}
	if wait := time.Until(w.retryAt); wait > 0 {
		return wait
	}
	now, cfg := w.l.cfg.Now().UnixMilli(), &w.l.cfg
	if w.saved.overLimit(cfg, now) {
		return 0
	}
	left := cfg.MaxAge - time.Duration(now-w.saved.date(now))*time.Millisecond
	return min(max(left, minSleep), maxSleep)
}

// slice is one step of retention in a transaction of its own.
func (w *writer) slice() {
	err := w.Begin()
	if err == nil {
		if err = w.evict(1<<30, sliceTime); err == nil {
			err = w.commitInside()
		}
		if err != nil {
			w.Rollback()
		}
	}
	if err != nil {
		w.l.stats.failure(err)
		w.noteFailure(err, 0)
		w.retryAt = time.Now().Add(minSleep)
		return
	}
	w.l.stats.slices.Add(1)
	w.afterCommit()
}

// evict deletes the oldest events while a limit is exceeded. It stops after the
// given number of rows, or soon after budget.
func (w *writer) evict(rows int, budget time.Duration) error {
	began := time.Now()
	for rows > 0 && w.cur.overLimit(&w.l.cfg, w.now) {
		n, err := w.evictBatch(min(rows, batchRows))
		if err != nil {
			return err
		}
		rows -= n
		if time.Since(began) >= budget {
			break
		}
	}
	return nil
}

// retentionRow holds the columns that retention reads.
type retentionRow struct{ seq, bytes, at int64 }

// evictBatch deletes up to rows of the oldest events, at least one of them.
func (w *writer) evictBatch(rows int) (int, error) {
	var list [batchRows + 1]retentionRow
	n := 0
	err := w.db.Writer.Rows(selectRetention, []any{rows + 1}, func(r *sql.Rows) error {
		e := &list[n]
		n++
		return r.Scan(&e.seq, &e.bytes, &e.at)
	})
	if err != nil {
		return 0, err
	}
	gone, size := 0, int64(0)
	for gone < min(n, rows) && size < batchBytes && w.cur.overLimit(&w.l.cfg, w.now) {
		e := &list[gone]
		gone++
		size += e.bytes
		w.cur.evicted = e.seq
		w.cur.events--
		w.cur.bytes -= e.bytes
		w.cur.oldest, w.cur.oldestAt = list[gone].seq, list[gone].at // zero after the last
		if err := w.redate(&w.cur); err != nil {
			return 0, err
		}
	}
	if gone == n { // ignore the sums: another process may have deleted rows
		w.cur.events = 0
		w.cur.bytes = 0
		w.cur.oldest = 0
		w.cur.oldestAt = 0
	}
	w.pages += int64(2*gone) + size/4096
	return max(gone, 1), w.db.Writer.Exec(deleteUpTo, w.cur.evicted)
}
