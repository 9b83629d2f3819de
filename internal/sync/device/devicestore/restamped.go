package devicestore

import (
	"database/sql"
	"time"
)

// restampedTables is the part of format version 3 for edits whose stamp was
// moved back (D22b). hlc is the new stamp, original the one that it replaced,
// and winner the event between them that has replaced the edit, if any.
const restampedTables = `
CREATE TABLE restamped (
	tbl TEXT NOT NULL,
	id TEXT NOT NULL,
	hlc TEXT NOT NULL,
	original TEXT NOT NULL,
	winner TEXT NOT NULL DEFAULT '',
	PRIMARY KEY (tbl, id, winner)
) WITHOUT ROWID;
CREATE INDEX restamped_lost ON restamped (winner) WHERE winner != '';
`

// LostEdit is a local edit that another device's event has replaced.
type LostEdit struct {
	Key
	Winner string // the event's id
}

// trackRestamped runs rewrite, and remembers both stamps of the rows that met
// an SQL condition before it.
func (t *tx) trackRestamped(rewrite func() (int, error), where string, args ...any) (rows int, err error) {
	err = t.Exec("INSERT OR REPLACE INTO restamped (tbl, id, hlc, original) SELECT tbl, id, '', hlc FROM rows WHERE "+where, args...)
	if err != nil {
		return 0, err
	}
	if rows, err = rewrite(); err != nil {
		return 0, err
	}
	return rows, t.Exec("UPDATE restamped SET hlc = (SELECT hlc FROM rows r WHERE r.tbl = restamped.tbl AND r.id = restamped.id) WHERE hlc = ''")
}

// forgetRestamped drops the entries whose original stamp is in the past.
func (t *tx) forgetRestamped(now time.Time) error {
	return t.Exec("DELETE FROM restamped WHERE winner = '' AND original < ?", before(now.UnixMilli()))
}

// noteLost records that an event replaces a row, if the row was restamped from
// above the event.
func (t *tx) noteLost(old Row, winner string) (err error) {
	if old.Change == 0 {
		return nil
	}
	if t.restampedUntil == nil { // saves most events a statement
		t.restampedUntil = new(string)
		err = t.Row("SELECT coalesce(max(original), '') FROM restamped WHERE winner = ''", nil, t.restampedUntil)
	}
	if err != nil || winner > *t.restampedUntil {
		return err
	}
	return t.Exec("UPDATE OR REPLACE restamped SET winner = ?1 WHERE tbl = ?2 AND id = ?3 AND winner = '' AND hlc = ?4 AND original > ?1",
		winner, old.Table, old.ID, old.HLC)
}

// TakeLostEdits returns up to MaxListCount restamped edits that lost to an event
// that their original stamp would have beaten, each to one caller only. Without
// any it costs one read.
func (s *Store) TakeLostEdits() (list []LostEdit, err error) {
	const lost = "FROM restamped INDEXED BY restamped_lost WHERE winner != '' LIMIT ?"
	if some, err := s.texts("SELECT winner "+lost, 1); err != nil || len(some) == 0 {
		return nil, err
	}
	err = s.write(func(t *tx) error {
		return t.Rows("DELETE FROM restamped WHERE (tbl, id, winner) IN (SELECT tbl, id, winner "+lost+") RETURNING tbl, id, winner",
			[]any{MaxListCount}, func(r *sql.Rows) error {
				var e LostEdit
				err := r.Scan(&e.Table, &e.ID, &e.Winner)
				list = append(list, e)
				return err
			})
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}
