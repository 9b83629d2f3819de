package devicestore

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// RepairClock replaces every event from the future, whoever wrote it (D23). The
// rows get the content that they would have had once the events were due, under
// a new installation id and the present time. A retraction for each author tells
// the other devices, and the rows' streams are queued for Scrubs. schema and
// decode are as for ApplyDue.
//
// If it is interrupted, the deferred events may have become rows; calling it
// again completes the repair. Errors: ErrNewerRow, ErrTooMany.
func (s *Store) RepairClock(now time.Time, schema int, decode func(plain []byte) (Event, error)) (rows int, err error) {
	unreadable, err := s.texts("SELECT hlc FROM deferred WHERE kind = 2 AND hlc > ? LIMIT 1", horizon(now))
	if err != nil {
		return 0, err
	}
	if len(unreadable) > 0 {
		return 0, fmt.Errorf("event %s: %w", unreadable[0], ErrNewerRow)
	}
	// A doubted event must not replace an edit made since the earlier repair.
	const doubtAgain = "UPDATE doubted SET served = 0 WHERE hlc > ?"
	if err := s.write(func(t *tx) error { return t.Exec(doubtAgain, horizon(now)) }); err != nil {
		return 0, err
	}
	endOfTime := time.Date(2300, 1, 1, 0, 0, 0, 0, time.UTC) // past every HLC
	if _, err := s.ApplyDue(endOfTime, schema, decode); err != nil {
		return 0, err
	}
	err = s.write(func(t *tx) error {
		rows, err = t.repairClock(now)
		return err
	})
	return rows, err
}

func (t *tx) repairClock(now time.Time) (rows int, err error) {
	if t.lastHLC < horizon(now) {
		return 0, nil
	}
	list, err := t.draftRetractions(now)
	if err != nil {
		return 0, err
	}
	earlier, err := t.retractions()
	if err != nil {
		return 0, err
	}
	earlier = slices.SortedFunc(slices.Values(earlier), func(a, b retraction) int { return cmp.Compare(a.Since, b.Since) })
	// Under the earlier retraction, so that the edits since then are sent again.
	err = t.Exec("INSERT OR IGNORE INTO scrubs SELECT relays.id, tbl, doubted.id, retraction FROM relays, doubted WHERE hlc > ?", horizon(now))
	if err != nil {
		return 0, err
	}
	for _, r := range slices.Concat(earlier, list) {
		err := t.Exec("INSERT OR IGNORE INTO scrubs SELECT relays.id, tbl, rows.id, ?3 FROM relays, rows WHERE "+inRange,
			r.First, r.Last, r.id())
		if err != nil {
			return 0, err
		}
	}
	if err := t.renewID(); err != nil {
		return 0, err
	}
	t.sharedHLC, t.clockAhead = "", false
	stale, err := t.backdate(earlier, now)
	if err != nil {
		return 0, err
	}
	if rows, err = t.restamp(now); err != nil {
		return 0, err
	}
	for _, r := range list { // last, so that the rows arrive first
		if err := t.publishRetraction(r, now); err != nil {
			return 0, err
		}
	}
	if stale > 0 { // their replacements may have been skipped as older
		err = t.rewind()
	}
	return stale + rows, errors.Join(err, t.Exec("DELETE FROM doubted WHERE hlc > ?", horizon(now)))
}

// backdate rewrites the rows that earlier repairs retracted or put in doubt, but
// whose replacements have not arrived. They are stamped just before that repair,
// so that the replacements and all later edits win. list is in the order of Since.
func (t *tx) backdate(list []retraction, now time.Time) (rows int, err error) {
	t.lastHLC = "" // the id is new, so no stamp repeats; restamp sets the clock again
	for _, r := range list {
		const stale = "(" + inRange + " OR hlc IN (SELECT hlc FROM doubted WHERE retraction = ?3 AND hlc > ?4))"
		args := []any{r.First, r.Last, r.id(), horizon(now)}
		n, err := t.trackRestamped(func() (int, error) {
			return t.rewriteAll(time.UnixMilli(min(r.Since-1, now.UnixMilli())), stale, args...)
		}, stale, args...)
		rows += n
		if err != nil {
			return 0, err
		}
	}
	return rows, nil
}

// draftRetractions returns one retraction for each author of events from the
// future. It begins at the horizon, because another device may hold a superseded
// version that this one never saw. An id of the old form gets only the known
// range: a healthy device may share it.
func (t *tx) draftRetractions(now time.Time) (list []retraction, err error) {
	room := maxRetractions
	if err := t.Row("SELECT ? - count(*) FROM rows WHERE "+isRetraction, []any{room}, &room); err != nil {
		return nil, err
	}
	err = t.Rows("SELECT min(hlc), max(hlc) FROM (SELECT hlc FROM "+knownIDs+" UNION ALL SELECT hlc FROM doubted)"+
		" WHERE hlc > ? GROUP BY substr(hlc, 20)",
		[]any{horizon(now)}, func(rows *sql.Rows) error {
			if len(list) >= room {
				return fmt.Errorf("%w: table %s may hold %d rows (fixed limit); delete old ones", ErrTooMany, RetractionTable, maxRetractions)
			}
			r := retraction{Since: now.UnixMilli()}
			err := rows.Scan(&r.First, &r.Last)
			if id := author(r.Last); idForm.MatchString(id) {
				r.First = horizon(now) + "-0000-" + id
			}
			list = append(list, r)
			return err
		})
	return list, err
}

func (t *tx) publishRetraction(r retraction, now time.Time) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return t.edit(&Row{Key: Key{RetractionTable, r.id()}, Data: data, Schema: 1}, now)
}

// Scrub is a row whose stream holds retracted events at a relay. Compaction
// would keep those and delete their replacements, so the stream must be purged.
type Scrub struct {
	Key
	retraction string // row id
}

// Scrubs returns up to limit of a relay's scrubs. There are none while the clock
// needs a repair or is ahead of all relays: other devices would defer the
// request to refill the streams.
func (s *Store) Scrubs(relay int64, limit int) ([]Scrub, error) {
	const query = "SELECT tbl, id, retraction FROM scrubs WHERE relay = ? AND NOT (SELECT clock_ahead OR clock_disputed FROM state WHERE one = 1) LIMIT ?"
	return sqldb.List(s.db.Read, query, []any{relay, bounded(limit)}, func(r *sql.Rows, k *Scrub) error {
		return r.Scan(&k.Table, &k.ID, &k.retraction)
	})
}

// Scrubbed records that a relay has purged the streams of rows. The purge took
// good events too, so their retractions are published again: every device,
// including this one, then sends those rows once more.
func (s *Store) Scrubbed(relay int64, list []Scrub, now time.Time) error {
	return s.write(func(t *tx) error {
		started := t.lastChange
		for _, k := range list {
			err := t.Exec("DELETE FROM scrubs WHERE relay = ? AND tbl = ? AND id = ?", relay, k.Table, k.ID)
			if err == nil {
				_, err = t.rewrite(now, isRetraction+" AND id = ? AND change <= ?", k.retraction, started)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
