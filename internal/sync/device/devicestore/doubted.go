package devicestore

import (
	"database/sql"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

// doubtedTables is the part of format version 3 for events from the future that
// a repair did not retract, although they are older than it (D24a). Compaction
// may have hidden them from the repairing device, behind the retracted version
// of their row. served is set when a relay returns the event again, and reread
// once the device has gone back to look for it.
const doubtedTables = `
CREATE TABLE doubted (
	hlc TEXT PRIMARY KEY,
	tbl TEXT NOT NULL,
	id TEXT NOT NULL,
	retraction TEXT NOT NULL,
	since INTEGER NOT NULL,
	served INTEGER NOT NULL DEFAULT 0,
	reread INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;
CREATE INDEX doubted_key ON doubted (tbl, id);
`

const (
	heldEvents = "(SELECT hlc, tbl, id FROM rows UNION ALL SELECT hlc, tbl, id FROM deferred)"
	// insertDoubted leaves out the events that no relay has returned yet: they may
	// have been written after the repair.
	insertDoubted = "INSERT OR IGNORE INTO doubted (hlc, tbl, id, retraction, since) SELECT hlc, tbl, id, ?3, ?4 FROM " + heldEvents +
		" WHERE tbl != '' AND hlc > ?5 AND hlc < ?2 AND NOT (" + inRange + ") AND (hlc IN (SELECT hlc FROM seen) OR hlc NOT IN (SELECT hlc FROM outbox))"
	notPurged      = "hlc NOT IN (SELECT hlc FROM doubted WHERE NOT served)"
	selectKnownKey = "SELECT EXISTS (SELECT 1 FROM rows WHERE tbl = ?1 AND id = ?2) OR EXISTS (SELECT 1 FROM deferred WHERE tbl = ?1 AND id = ?2)"
)

// doubtEarlier acts on the first version of a retraction to arrive. It doubts
// the events that the device holds from between the retraction's date and its
// last event.
func (t *tx) doubtEarlier(e *Event) error {
	if e.Table != RetractionTable {
		return nil
	}
	r, ok := parseRetraction(e.Key.ID, e.Data)
	if known, err := t.Int(selectKnownKey, e.Table, e.Key.ID); err != nil || known > 0 || !ok {
		return err
	}
	h, err := synccrypt.ParseHLC(e.ID)
	if err != nil {
		return err
	}
	t.lastDoubted = nil
	return errors.Join(
		t.Exec("DELETE FROM doubted WHERE hlc < ? AND hlc NOT IN (SELECT hlc FROM "+heldEvents+")", before(r.Since)),
		t.Exec(insertDoubted, r.First, r.Last, r.id(), r.Since, horizon(time.UnixMilli(max(h.Millis, r.Since)))))
}

// pastDoubted reports whether an id is above all doubted events. It saves most
// events a lookup.
func (t *tx) pastDoubted(id string) (past bool, err error) {
	if t.lastDoubted == nil {
		t.lastDoubted = new(string)
		err = t.Row("SELECT coalesce(max(hlc), '') FROM doubted", nil, t.lastDoubted)
	}
	return id > *t.lastDoubted, err
}

// doubtedSince returns the time of the repair that may have purged an event, or
// 0 if the event is not doubted or a relay still has it.
func (t *tx) doubtedSince(id string) (since int64, err error) {
	if past, err := t.pastDoubted(id); err != nil || past {
		return 0, err
	}
	err = t.Row("SELECT since FROM doubted WHERE hlc = ? AND NOT served", []any{id}, &since)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, nil
	}
	return since, err
}

// insertOlderVersion doubts the event ?1 if its author's later version of the
// row is doubted.
const insertOlderVersion = `INSERT OR IGNORE INTO doubted SELECT ?1, tbl, id, retraction, since, 1, 1 FROM doubted INDEXED BY doubted_key
	WHERE tbl = ?2 AND id = ?3 AND hlc > ?1 AND substr(hlc, 20) = substr(?1, 20) LIMIT 1`

// noteServed records that a relay still has a doubted event. The event is
// merged again, because it may have given way in the meantime.
func (in *pageTx) noteServed(e *Event) error {
	if past, err := in.pastDoubted(e.ID); err != nil || past {
		return err
	}
	n, err := in.Change("UPDATE doubted SET served = 1 WHERE hlc = ? AND NOT served", e.ID)
	if n > 0 {
		delete(in.had, e.ID)
	}
	return errors.Join(err, in.Exec(insertOlderVersion, e.ID, e.Table, e.Key.ID))
}

// replaces reports whether an event replaces a row with the HLC old. The
// greater id wins, with two exceptions: any event replaces a retracted one, and
// a doubted event gives way to one that is dated since the repair.
func (t *tx) replaces(id, old string) (bool, error) {
	if old == "" {
		return true, nil
	}
	since, err := t.doubtedSince(max(id, old))
	if err != nil || (since == 0 && id > old) {
		return err == nil, err
	}
	if r, err := t.retractionOf(old); err != nil || r != nil {
		return err == nil, err
	}
	if lower := min(id, old); since > 0 && id != old && lower >= before(since) {
		if doubted, err := t.Int("SELECT count(*) FROM doubted WHERE hlc = ?", lower); err != nil || doubted == 0 {
			return id == lower, err
		}
	}
	return id > old, nil
}

// rewindIfDoubted reads all relays again, once, to learn which doubted events
// they still have and to get the edits that those events kept out.
func (t *tx) rewindIfDoubted() error {
	if n, err := t.Change("UPDATE doubted SET reread = 1 WHERE NOT reread"); err != nil || n == 0 {
		return err
	}
	return t.rewind()
}
