package devicestore

import (
	"database/sql"
	"errors"
	"slices"
	"time"
)

// clockTables is the part of format version 2 for wrong clocks. In a version 1
// file, only the events without an envelope are known to be unsent.
const clockTables = `
ALTER TABLE state ADD COLUMN shared_hlc TEXT NOT NULL DEFAULT '';
ALTER TABLE state ADD COLUMN agreed_at INTEGER NOT NULL DEFAULT 0;
ALTER TABLE state ADD COLUMN clock_ahead INTEGER NOT NULL DEFAULT 0;
ALTER TABLE state ADD COLUMN retractions_change INTEGER NOT NULL DEFAULT 0;
UPDATE state SET shared_hlc = (SELECT coalesce(max(hlc), '') FROM ` + knownIDs + `
	WHERE hlc <= last_hlc AND hlc NOT IN (SELECT hlc FROM outbox WHERE envelope IS NULL));
CREATE TABLE scrubs (
	relay INTEGER NOT NULL,
	tbl TEXT NOT NULL,
	id TEXT NOT NULL,
	retraction TEXT NOT NULL,
	PRIMARY KEY (relay, tbl, id)
) WITHOUT ROWID;
`

// disputeTables is the part of format version 3 for clocks that disagree.
const disputeTables = "ALTER TABLE state ADD COLUMN clock_disputed INTEGER NOT NULL DEFAULT 0;"

// knownIDs is a subquery of the event ids that the device remembers.
const knownIDs = "(SELECT hlc FROM rows UNION ALL SELECT hlc FROM seen UNION ALL SELECT hlc FROM outbox)"

// horizon separates event ids: those above it are more than MaxAhead past now.
func horizon(now time.Time) string { return before(now.Add(MaxAhead).UnixMilli() + 1) }

// ClocksAgree reports whether two readings are within MaxAhead of each other.
func ClocksAgree(a, b time.Time) bool { return a.Sub(b).Abs() <= MaxAhead }

// maxDispute is the greatest difference between the device's time and a relay's
// at which the device keeps its own. Either may be wrong, and a stamp that is
// wrongly moved back loses against older edits (D22a).
const maxDispute = 24 * time.Hour

// Clocks are readings taken at one moment.
type Clocks struct {
	Wall   time.Time
	Relays []time.Time // at least one
}

// ClockCheck is the result of CheckClock.
type ClockCheck struct {
	Horizon   string // event ids below it may be pushed
	Unsent    bool   // unsent edits are from the future, and were not restamped
	Restamped int    // rows that got a new HLC
	Ahead     bool   // events from the future have left the device: see RepairClock
}

// CheckClock compares the device's HLC with the clocks (D22). With restamp, it
// restamps the edits from the future if none of them has left the device. The
// caller must have pulled for that: other devices' events are evidence too.
func (s *Store) CheckClock(clocks Clocks, restamp bool) (c ClockCheck, err error) {
	err = s.write(func(t *tx) error {
		now, confirmed, err := t.trustedTime(clocks)
		if err != nil {
			return err
		}
		t.clockDisputed = !confirmed && !slices.ContainsFunc(clocks.Relays, clocks.Wall.Before)
		c.Horizon = horizon(now)
		c.Ahead = t.sharedHLC > c.Horizon
		t.clockAhead = c.Ahead
		if c.Ahead || t.lastHLC < c.Horizon {
			return nil
		}
		if c.Unsent = confirmed || t.lastHLC > before(now.Add(maxDispute).UnixMilli()+1); !c.Unsent || !restamp {
			return nil
		}
		c.Unsent = false
		c.Restamped, err = t.trackRestamped(func() (int, error) { return t.restamp(now) }, "hlc > ?", c.Horizon)
		return errors.Join(err, t.forgetRestamped(now))
	})
	return c, err
}

// trustedTime chooses between the clocks, and reports whether a relay confirms
// the wall clock. Relays that are behind win only if they are off by more than
// maxDispute and nothing contradicts them: neither an earlier agreement, nor an
// event of another device. A relay that is ahead does no harm, because stamps
// only ever move back.
func (t *tx) trustedTime(c Clocks) (now time.Time, confirmed bool, err error) {
	agreed, latest := fromMillis(t.agreedAt), slices.MaxFunc(c.Relays, time.Time.Compare)
	switch {
	case slices.ContainsFunc(c.Relays, func(at time.Time) bool { return ClocksAgree(c.Wall, at) }):
		if c.Wall.Sub(agreed).Abs() > time.Minute { // saves most syncs a commit
			t.agreedAt = toMillis(c.Wall)
		}
		return c.Wall, true, nil
	case latest.Before(agreed.Add(-MaxAhead)):
		return time.UnixMilli(max(c.Wall.UnixMilli(), t.agreedAt)), false, nil
	case latest.After(c.Wall):
		return latest, false, nil
	case c.Wall.Sub(latest) <= maxDispute:
		return c.Wall, false, nil
	}
	later, err := t.Int("SELECT EXISTS (SELECT 1 FROM seen WHERE hlc > ? AND hlc < ? AND substr(hlc, 20) != ?)",
		horizon(latest), horizon(c.Wall), t.device)
	if later > 0 {
		return c.Wall, false, err
	}
	return latest, false, err
}

// restamp sets the clock back to the last event that is not from the future,
// and writes the rows from the future again, in their order. Their earlier
// versions leave the outbox.
func (t *tx) restamp(now time.Time) (rows int, err error) {
	limit := horizon(now)
	if err := t.dequeue("hlc > ? AND hlc NOT IN (SELECT hlc FROM outbox WHERE schema = 0)", limit); err != nil {
		return 0, err
	}
	if err := t.Row("SELECT coalesce(max(hlc), '') FROM "+knownIDs+" WHERE hlc < ?", []any{limit}, &t.lastHLC); err != nil {
		return 0, err
	}
	t.lastHLC = max(t.lastHLC, t.sharedHLC)
	return t.rewriteAll(now, "hlc > ?", limit)
}

// rewriteAll rewrites the rows that meet an SQL condition, in their order.
func (t *tx) rewriteAll(now time.Time, where string, args ...any) (rows int, err error) {
	for after, end := int64(0), t.lastChange; ; rows++ {
		old, err := t.rewrite(now, where+" AND change > ? AND change <= ? ORDER BY change", append(args, after, end)...)
		if err != nil || old == 0 {
			return rows, err
		}
		after = old
	}
}

// rewrite publishes the first row that meets an SQL condition under a new HLC.
// It returns the number that the row had, 0 if there is no such row.
func (t *tx) rewrite(now time.Time, where string, args ...any) (change int64, err error) {
	var r Row
	err = t.Rows(rowColumns+"WHERE "+where+" LIMIT 1", args, func(rows *sql.Rows) error {
		r, err = scanRow(rows)
		return err
	})
	if change = r.Change; err != nil || change == 0 {
		return 0, err
	}
	return change, t.publish(r, &r, now)
}

// dequeue removes the entries that meet an SQL condition from the relays' queues.
func (t *tx) dequeue(where string, args ...any) error {
	n, err := t.Change("DELETE FROM owed WHERE "+where, args...)
	if err != nil || n == 0 {
		return err
	}
	for i := range t.relays {
		l := &t.relays[i]
		err = errors.Join(err, t.Row("SELECT count(*) FILTER (WHERE ack = 0), count(*) FILTER (WHERE ack > 0) FROM owed WHERE relay = ?",
			[]any{l.id}, &l.unsent, &l.unseen))
	}
	return errors.Join(err, t.pruneOutbox())
}

// Release records that the events up to an id are about to be pushed to a relay, so
// that CheckClock leaves them alone. It reports false if that event is no longer
// queued for the relay: another process may have restamped it.
func (s *Store) Release(relay int64, id string) (queued bool, err error) {
	err = s.write(func(t *tx) error {
		err := t.Row("SELECT count(*) FROM owed WHERE relay = ? AND hlc = ?", []any{relay, id}, &queued)
		if queued {
			t.sharedHLC = max(t.sharedHLC, id)
		}
		return err
	})
	return queued, err
}

// AheadUntil returns the time of the device's HLC if the last CheckClock found
// that it needs RepairClock, and the zero time otherwise.
func (s *Store) AheadUntil() (time.Time, error) {
	st, err := s.state()
	if err != nil || !st.clockAhead {
		return time.Time{}, err
	}
	h, err := st.clock()
	return fromMillis(h.Millis), err
}
