package devicestore

import (
	"database/sql"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Conditions on an entry of the table damaged.
const (
	// isLost: its relay was wiped or removed since.
	isLost = "damaged.generation IS NOT (SELECT generation FROM relays WHERE id = damaged.relay)"
	// isCurrent: the withheld event is still its row's latest version.
	isCurrent = "EXISTS (SELECT 1 FROM rows r WHERE r.change = damaged.change AND " + noLaterDeferred + ")"
	// isSeen: an intact event had its id.
	isSeen = "EXISTS (SELECT 1 FROM seen WHERE hlc = damaged.event)"
	// isAwaited: this device pushed it and waits for the relay to return it.
	isAwaited = `(EXISTS (SELECT 1 FROM owed WHERE relay = damaged.relay AND hlc = damaged.event) OR EXISTS (
		SELECT 1 FROM damaged w WHERE w.event = damaged.event AND +w.relay = damaged.relay AND w.reason = 'withheld'))`
	// isGone: its page no longer has it.
	isGone = "(outcome = 'absent' OR " + isLost + ")"
	// isResolvable: a row can make up for it. An awaited event keeps its page,
	// because pushing it again does not move it past the cursor.
	isResolvable = "(" + isGone + " OR outcome = 'damaged' AND NOT " + isAwaited + ")"
)

// claim is what a damaged envelope says about itself.
type claim struct {
	key, event string
	relay      int64
	change     int64
	firstAt    int64
	seen, gone bool
}

// metBy reports whether the row of the claimed stream makes the event
// unnecessary. The id alone proves nothing, since one flipped bit can turn it
// into the id of the next event.
func (c claim) metBy(row Row) bool {
	if c.gone {
		// A clock repair replaces an event from the future with a lower id.
		future := c.event > horizon(fromMillis(c.firstAt))
		return row.HLC >= c.event || (future && row.Change > c.change)
	}
	return row.HLC == c.event || (c.seen && row.HLC > c.event)
}

// ResolveDamaged clears missing events that are no longer needed: the device
// has an intact copy, or the relay dropped them and their row has a later
// version (D40). stream names a row's stream without calling the store. It may
// read the keys of all rows, outside the write lock.
func (s *Store) ResolveDamaged(stream func(Key) string) error {
	var met []claim
	err := s.db.Read(func(c *sqldb.Conn) (err error) {
		met, err = metClaims(c, stream)
		return err
	})
	if err != nil {
		return err
	}
	return s.write(func(t *tx) error {
		for _, c := range met {
			err := t.Exec("DELETE FROM damaged WHERE accepted = 0 AND key = ? AND +relay = ? AND "+isResolvable, c.key, c.relay)
			if err != nil {
				return err
			}
		}
		return t.Exec("DELETE FROM damaged WHERE outcome = 'absent' AND refetched" +
			" OR reason = 'withheld' AND (" + isLost + " OR NOT " + isCurrent + ")")
	})
}

// metClaims returns the claims that rows or deferred events meet. An event that
// can still be requested is considered only after one retry.
func metClaims(c *sqldb.Conn, stream func(Key) string) (met []claim, err error) {
	claims := map[string][]claim{}
	err = c.Rows("SELECT stream, key, event, relay, change, first_at, "+isSeen+", "+isGone+
		" FROM damaged WHERE accepted = 0 AND stream != '' AND "+isResolvable,
		nil, func(r *sql.Rows) error {
			var name string
			var v claim
			err := r.Scan(&name, &v.key, &v.event, &v.relay, &v.change, &v.firstAt, &v.seen, &v.gone)
			claims[name] = append(claims[name], v)
			return err
		})
	if err != nil || len(claims) == 0 {
		return nil, err
	}
	err = c.Rows("SELECT tbl, id, hlc, change FROM rows UNION ALL SELECT tbl, id, hlc, 0 FROM deferred", nil, func(r *sql.Rows) error {
		var row Row
		if err := r.Scan(&row.Table, &row.ID, &row.HLC, &row.Change); err != nil {
			return err
		}
		for _, v := range claims[stream(row.Key)] {
			if v.metBy(row) {
				met = append(met, v)
			}
		}
		return nil
	})
	return met, err
}
