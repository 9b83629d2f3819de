package historystore

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// maxDeletions bounds the rows with markers that one pass over the log serves.
const maxDeletions = 1024

// checkpointWait is how long erasing waits for a checkpoint without the sessions.
const checkpointWait = 30 * time.Second

// A pass reads the whole file, however little it erases. So the eraser then rests for restFactor
// times as long, up to maxRest, and all deletions of that time share the next pass.
const (
	restFactor = 4
	maxRest    = time.Minute
)

type session struct{ fleet, name string }

// place is a record's position in the log. It counts the markers before it in
// its row, so it stays the same when another relay rewrites that row.
type place struct {
	number  uint64
	markers int
}

// eraser removes the events of deleted sessions and erased fleets from the disk. It keeps its
// progress over errors; after a restart it repeats the pass. Owned by the
// background goroutine.
type eraser struct {
	log        *Log
	markers    map[session]place // each session's latest
	fleets     history.Erasures
	next, last uint64    // the rows left to rewrite; last is 0 between passes
	waitsSince time.Time // for the checkpoint
	scrubbed   bool
	hasBacklog bool      // the pass may have left markers, so no rest follows
	restsUntil time.Time // zero after the rest
}

// hasWork reports whether run must be called even if the file does not change.
func (e *eraser) hasWork() bool { return e.last != 0 || !e.restsUntil.IsZero() }

// run starts or continues a pass, if a deletion is pending.
func (e *eraser) run(ctx context.Context) error {
	l := e.log
	if time.Now().Before(e.restsUntil) {
		return nil
	}
	e.restsUntil = time.Time{}
	if e.last == 0 {
		if err := l.read(e.plan); err != nil || e.last == 0 {
			return err
		}
	}
	if !e.scrubbed { // first, so that the totals of usage have the events that go (R2300)
		if left, err := e.leftCheckpoint(ctx); err != nil || !left {
			return err
		}
	}
	began := time.Now()
	for e.next <= e.last {
		if err := e.rewriteSlice(ctx); err != nil {
			return err
		}
	}
	if !e.scrubbed {
		if err := l.purge(ctx); err != nil {
			return err
		}
		if err := l.scrub(ctx); err != nil {
			return err
		}
		e.scrubbed = true
	}
	if err := l.asWriter(ctx, l.db.TruncateWAL); err != nil {
		return err
	}
	err := l.write(ctx, func(c *sqldb.Conn, _ *totals) error {
		return c.Exec("DELETE FROM deletions WHERE number <= ?", e.last)
	})
	if err != nil {
		return err
	}
	l.cfg.Logger.Info("erased deleted sessions from the history", "sessions", len(e.markers), "fleets", len(e.fleets))
	next := eraser{log: l}
	if !e.hasBacklog {
		next.restsUntil = time.Now().Add(min(restFactor*time.Since(began), maxRest))
	}
	*e = next
	return nil
}

// leftCheckpoint reports whether the deleted sessions are gone from the checkpoint (R1606).
// Normally a journal saves a checkpoint right after a deletion. If none does within
// checkpointWait, or if saves fail, their summaries are removed here. If a session has started
// again under the same name, a start rebuilds its summary from the batches after the
// checkpoint.
func (e *eraser) leftCheckpoint(ctx context.Context) (bool, error) {
	l := e.log
	mark, err := l.Get(history.ItemKey{Kind: history.ItemMark})
	hasNoCheckpoint := err != nil && strings.Contains(err.Error(), "no such table")
	isPastDeletion := err == nil && mark.At.Batch >= e.last
	if hasNoCheckpoint || isPastDeletion {
		return true, nil
	}
	if e.waitsSince.IsZero() {
		e.waitsSince = l.cfg.Now()
	}
	if !l.guard.hasFailed() && l.cfg.Now().Sub(e.waitsSince).Abs() < checkpointWait {
		return false, nil
	}
	err = l.write(ctx, func(c *sqldb.Conn, _ *totals) error {
		for s, marker := range e.markers {
			if err := c.Exec(deleteItem+" AND batch <= ?", history.ItemSummary, s.fleet, s.name, marker.number); err != nil {
				return err
			}
		}
		return nil
	})
	return err == nil, err
}

// plan collects the pending markers.
func (e *eraser) plan(c *sqldb.Conn, t *totals) error {
	e.markers = map[session]place{}
	var number uint64
	count := 0
	err := c.Rows("SELECT number FROM deletions ORDER BY number LIMIT ?", []any{maxDeletions}, func(rows *sql.Rows) error {
		count++
		if err := rows.Scan(&number); err != nil || number <= t.trimmed {
			return err
		}
		batches, _, err := readSlice(c, t, number, number)
		if err != nil || len(batches) == 0 {
			return err
		}
		_, _, err = filter(batches[0], func(r history.Record, at place) bool {
			if r.Kind == history.KindDelete {
				e.markers[session{r.Fleet, r.Session}] = at
			}
			return false
		})
		return err
	})
	if err == nil && number != 0 {
		e.fleets, err = erasuresAfter(c, 0)
	}
	if err == nil {
		e.last = number
		e.hasBacklog = count == maxDeletions
	}
	return err
}

// erases reports whether a marker follows the event.
func (e *eraser) erases(r history.Record, at place) bool {
	if at.number < e.fleets[r.Fleet].Batch {
		return r.Kind != history.KindErase // the marker of a deletion has a session's name
	}
	marker := e.markers[session{r.Fleet, r.Session}]
	precedes := at.number < marker.number || (at.number == marker.number && at.markers <= marker.markers)
	return !r.Kind.IsMarker() && precedes
}

// rewriteSlice searches the next rows without the write lock, and rewrites those
// that have events to erase.
func (e *eraser) rewriteSlice(ctx context.Context) error {
	var batches []batch
	var next uint64
	err := e.log.read(func(c *sqldb.Conn, t *totals) (err error) {
		batches, next, err = readSlice(c, t, e.next, e.last)
		return err
	})
	if err != nil {
		return err
	}
	var numbers []uint64
	for _, b := range batches {
		if parts, freed, err := filter(b, e.erases); err != nil {
			return err
		} else if freed > 0 || (len(parts) == 1 && parts[0] == nil) {
			numbers = append(numbers, b.number)
		}
	}
	if len(numbers) > 0 {
		if err := e.log.write(ctx, func(c *sqldb.Conn, t *totals) error { return e.rewrite(c, t, numbers) }); err != nil {
			return err
		}
	}
	e.next = next
	return ctx.Err()
}

// rewrite reads the rows again, because another relay may have changed them.
func (e *eraser) rewrite(c *sqldb.Conn, t *totals, numbers []uint64) error {
	for _, number := range numbers {
		batches, _, err := readSlice(c, t, number, number)
		if err != nil {
			return err
		}
		if len(batches) == 0 {
			continue
		}
		var id string
		var packed int64
		if err := c.Row("SELECT id, length(parts) FROM batches WHERE number = ?", []any{number}, &id, &packed); err != nil {
			return err
		}
		parts, freed, err := filter(batches[0], e.erases)
		if err != nil {
			return err
		}
		row := encodeParts(parts)
		if err := c.Exec("UPDATE batches SET parts = ?, bytes = bytes - ? WHERE number = ?", row, freed, number); err != nil {
			return err
		}
		t.release(number, id, size{freed, packed - int64(len(row))})
	}
	return nil
}

// filter returns b's parts without the records that drop selects, and the size
// of those records' fields. A damaged batch may hold any session, so it becomes
// one nil part, which still reads as damaged.
func filter(b batch, drop func(history.Record, place) bool) (parts [][]byte, freed int64, err error) {
	if (history.Batch{Parts: b.parts}).IsLoss() {
		return b.parts, 0, nil
	}
	at := place{number: b.number}
	parts = slices.Clone(b.parts)
	for i, part := range parts {
		g, dropped, err := history.Filter(part, func(r history.Record) bool {
			if drop(r, at) {
				freed += int64(len(r.Fleet) + len(r.Session) + len(r.Text))
				return true
			}
			if r.Kind == history.KindDelete {
				at.markers++
			}
			return false
		})
		if errors.Is(err, history.ErrDamaged) {
			return [][]byte{nil}, 0, nil
		} else if err != nil {
			return nil, 0, err
		}
		if dropped > 0 {
			parts[i] = g.Data
		}
	}
	return parts, freed, nil
}
