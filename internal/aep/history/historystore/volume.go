package historystore

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// largeRowBytes is more than a batch of several requests can have.
const largeRowBytes = 1 << 20

// sharedCommitBytes is a closer bound of the same: a larger row is one request (R802).
const sharedCommitBytes = 192 << 10

const (
	// On a full volume, appends leave 1/saveRoomShare of the file free for checkpoints, up to
	// maxSaveRoomPages. Otherwise a save would have to make room by trimming the very rows that
	// it is about to cover.
	saveRoomShare    = 8
	maxSaveRoomPages = 16 << 20 / sqldb.PageBytes
	// Saves in turn leave 1/logRoomShare of the file to the log, up to maxLogRoomPages,
	// which holds the largest commits.
	logRoomShare    = 4
	maxLogRoomPages = 4 << 20 / sqldb.PageBytes
	// roomTries is how often a write other than an append makes room, twice as much each
	// time. Its size does not tell how many pages it needs: any item may split a page of
	// each index.
	roomTries = 4
	// Room is made in steps of 1/roomStepShare of a holder's bytes, up to roomStepBytes. With
	// single rows, fleets of equal size would take turns as the largest, at several statements each.
	roomStepShare = 256
	roomStepBytes = 64 << 10
)

var errNoLogRoom = errors.New("the disk is full, and the checkpoint would leave no room for events: free space")

// writeLocked runs f in a transaction that adds about size bytes, in rows if it appends.
// If the file cannot grow, it repeats f after a trim in the same transaction, so that no
// row is lost unless that helps (R853).
func (l *Log) writeLocked(size int, rows []newRow, f func(*sqldb.Conn, *totals) error) error {
	const treePages = 4 // a new leaf may split its parents
	pages := int64(size/(sqldb.PageBytes-4) + treePages + len(rows)/2)
	if !l.isRaised {
		pages += raisePages
	}
	err := l.transactAfter(f, func(c *sqldb.Conn, t *totals) error {
		if room := max(l.db.Room(), largeRowBytes); int64(size) > room {
			return fmt.Errorf("%w: the relay's disk has room for %s at once", history.ErrRejected, units.RoundSize(room))
		}
		return l.keepSaveRoom(c, t, pages, rows)
	})
	tries := roomTries
	if len(rows) > 0 {
		tries = 1
	}
	for try := 0; try < tries && errors.Is(err, sqldb.ErrDiskFull); try++ {
		if try > 0 {
			l.db.CheckpointPaused() // it may be the WAL that has no room
		}
		err = l.transactAfter(f, func(c *sqldb.Conn, t *totals) error {
			err := l.freePages(c, t, pages<<try, rows)
			if err == nil && t.held {
				return l.guard.holdAppend()
			}
			return err
		})
	}
	return err
}

// transactAfter runs makeRoom and f in one transaction, and warns if that has cost rows.
// Between them, it raises a file that is not raised yet.
func (l *Log) transactAfter(f, makeRoom func(*sqldb.Conn, *totals) error) error {
	var kept int64
	err := l.transact(func(c *sqldb.Conn, t *totals) error {
		before := t.bytes
		if err := makeRoom(c, t); err != nil {
			return err
		}
		if t.bytes != before {
			kept = t.bytes
		}
		if !l.isRaised {
			if err := raise(c, t); err != nil {
				return err
			}
		}
		return f(c, t)
	})
	l.isRaised = l.isRaised || err == nil
	if err == nil && kept > 0 && time.Since(l.warnedAt) >= time.Hour {
		l.warnedAt = time.Now()
		l.cfg.Logger.Warn("the disk is full, so the history drops its oldest events; free space or lower SLUICE_HISTORY",
			"path", l.cfg.Path, "history_bytes", kept)
	}
	return err
}

// space counts the file's pages near the end of its volume. Elsewhere it is zero.
type space struct {
	limit int64 // that the file may have
	free  int64 // that it has, and does not use
	spare int64 // those, and the ones by which it may grow
}

func (l *Log) measure(c *sqldb.Conn) (space, error) {
	if l.db.Room() == math.MaxInt64 {
		return space{}, nil
	}
	limit, limitErr := c.Int("PRAGMA max_page_count")
	pages, pagesErr := c.Int("PRAGMA page_count")
	free, freeErr := c.Int("PRAGMA freelist_count")
	return space{limit: limit, free: free, spare: limit - pages + free}, cmp.Or(limitErr, pagesErr, freeErr)
}

// keepSaveRoom is called before an append of some pages. On a nearly full volume, it trims so
// that a checkpoint still fits after the append (R2602). While the guard delays that trim until
// a save, appends may use half of the reserved room.
func (l *Log) keepSaveRoom(c *sqldb.Conn, t *totals, pages int64, incoming []newRow) error {
	if len(incoming) == 0 || !l.guard.isActive() {
		return nil
	}
	s, err := l.measure(c)
	room := min(s.limit/saveRoomShare, maxSaveRoomPages)
	lacking := room + pages - s.spare
	if err != nil || room == 0 || lacking <= 0 {
		return err
	}
	// The room grows in steps, because each freed page is zeroed through the WAL.
	err = l.freePages(c, t, s.free+min(lacking, 2*pages), incoming)
	if errors.Is(err, history.ErrRejected) { // only if it does not fit at all
		return nil
	}
	if err != nil || !t.held {
		return err
	}
	s, err = l.measure(c)
	if err == nil && s.spare-pages < room/2 {
		return l.guard.holdAppend()
	}
	return err
}

// checkLogRoom refuses a part of a save that has taken pages which appends need. Summaries
// outlast their events, so on a small volume they would otherwise push out the whole log.
func (l *Log) checkLogRoom(c *sqldb.Conn, t *totals, before space) error {
	s, err := l.measure(c)
	if err != nil || s.spare >= before.spare || t.trimmed < t.mixed { // mixed rows have no known size
		return err
	}
	var packed int64
	for i := range t.holders {
		packed += t.holders[i].size.packed
	}
	if s.spare+packed/sqldb.PageBytes < min(s.limit/logRoomShare, maxLogRoomPages) {
		return errNoLogRoom
	}
	return nil
}

// freePages trims until the file has a number of unused pages. Only an append respects the
// guard, which holds back rows until a checkpoint covers them. A save cannot wait for itself,
// and an erasure must not wait for a save.
func (l *Log) freePages(c *sqldb.Conn, t *totals, pages int64, incoming []newRow) error {
	if !t.goesInOrder() {
		if err := t.recount(c); err != nil {
			return err
		}
	}
	for {
		if free, err := c.Int("PRAGMA freelist_count"); err != nil || free >= pages {
			return err
		}
		rows, forShare, err := nextForRoom(c, *t, incoming)
		if len(incoming) > 0 {
			rows = l.released(t, rows)
		}
		if err != nil || len(rows) == 0 {
			return err
		}
		if err := l.drop(c, t, rows, forShare); err != nil {
			return err
		}
	}
}

// nextForRoom is nextToGo for a full volume, where packed bytes count (R1812).
func nextForRoom(c *sqldb.Conn, t totals, incoming []newRow) (rows []oldRow, forShare bool, err error) {
	t.holders = slices.Clone(t.holders)
	for _, row := range incoming {
		t.holder(row.holder).size.add(row.size())
	}
	if t.goesInOrder() {
		rows, err = selectRows(c, selectOldRows+"ORDER BY number LIMIT 1", nil, func(r oldRow) (bool, error) { return r.number < t.spared, nil })
		return rows, false, err
	}
	if len(incoming) > 0 { // or the others would pay for a large last commit
		t.spared = t.last + 1
	}
	for _, h := range t.largestFirst(func(s size) int64 { return s.packed }) {
		if rows, err = t.oldestOf(c, h, min(h.size.bytes/roomStepShare, roomStepBytes), t.last); err != nil || len(rows) > 0 {
			break
		}
		if len(incoming) == 1 && incoming[0].holder == h.name && len(incoming[0].parts) > sharedCommitBytes {
			return nil, false, fmt.Errorf("%w: the relay's disk is full, and they exceed their fleet's share of it", history.ErrRejected)
		}
	}
	return rows, true, err
}
