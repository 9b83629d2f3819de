package devicestore

import (
	"database/sql"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const (
	// MaxTries is how often an acknowledged event that does not come back is pushed
	// again, before the relay is said to withhold it.
	MaxTries = 3

	drainCount = 1000 // entries of one transaction of EndDrain
)

// BeginDrain returns the number of the relay's last acknowledgement. A complete
// pull that starts now must return every event acknowledged up to it.
func (s *Store) BeginDrain(id int64) (mark int64, err error) {
	err = s.db.Read(func(c *sqldb.Conn) error {
		mark, err = c.Int("SELECT acks FROM relays WHERE id = ?", id)
		if errors.Is(err, sql.ErrNoRows) {
			err = fmt.Errorf("%w: %d", ErrNoRelay, id)
		}
		return err
	})
	return mark, err
}

// EndDrain is called after a complete pull that started after BeginDrain
// returned mark. Events acknowledged up to mark but not returned were lost in a
// restore of the relay (DEVICESTORE-5). Superseded ones are dropped. The others
// are pushed again up to MaxTries times, then listed as missing and "withheld"
// (D41); the results count these two cases. EndDrain does nothing if the
// relay's generation has changed.
func (s *Store) EndDrain(id, generation, mark int64) (again, withheld int, err error) {
	for {
		var n, a, w int
		err := s.write(func(t *tx) error {
			l, err := t.relayByID(id)
			if err != nil || l.generation != generation || l.unseen == 0 {
				return err
			}
			n, a, w, err = t.missing(l, mark, s.opt)
			return err
		})
		if err != nil {
			return again, withheld, err
		}
		again, withheld = again+a, withheld+w
		if n < drainCount {
			return again, withheld, nil
		}
	}
}

// noLaterDeferred is the condition that no deferred event replaces the row r.
// Compaction keeps only the later one.
const noLaterDeferred = "NOT EXISTS (SELECT 1 FROM deferred d WHERE d.tbl = r.tbl AND d.id = r.id AND d.hlc > r.hlc)"

// selectMissing reports with each entry whether compaction must have kept it: it
// is a row or a carried event that nothing newer replaces.
const selectMissing = `SELECT hlc, seed, ack, tries, change, coalesce(
			(SELECT NOT EXISTS (SELECT 1 FROM rows r WHERE r.tbl = b.tbl AND r.id = b.id AND r.hlc > b.hlc)
				AND NOT EXISTS (SELECT 1 FROM deferred d WHERE d.tbl = b.tbl AND d.id = b.id AND d.hlc > b.hlc)
				FROM outbox b WHERE b.hlc = owed.hlc AND b.schema = 0),
			EXISTS (SELECT 1 FROM rows r WHERE r.change = owed.change AND ` + noLaterDeferred + `))
		FROM owed INDEXED BY owed_ack WHERE relay = ? AND ack BETWEEN 1 AND ? ORDER BY ack, hlc LIMIT ?`

// missing handles one batch of acknowledged events that no pull returned.
func (t *tx) missing(l *relayState, mark int64, o Options) (n, again, withheld int, err error) {
	type lost struct {
		entry
		tries   int
		change  int64
		current bool
	}
	var list []lost
	err = t.Rows(selectMissing,
		[]any{l.id, mark, drainCount}, func(r *sql.Rows) error {
			e := lost{entry: entry{relay: l.id}}
			err := r.Scan(&e.hlc, &e.seed, &e.ack, &e.tries, &e.change, &e.current)
			list = append(list, e)
			return err
		})
	if err != nil {
		return 0, 0, 0, err
	}
	for _, e := range list {
		if e.current && e.tries < MaxTries {
			again++
			l.unsent++
			l.unseen--
			err = t.Exec("UPDATE owed SET ack = 0, tries = tries + 1 WHERE relay = ? AND hlc = ?", l.id, e.hlc)
			if err == nil {
				err = t.requeueBlob(l, e.change) // the chunks may be lost with their manifest
			}
		} else {
			if e.current {
				withheld++
				err = t.giveUp(Retry{Relay: l.id, Generation: l.generation}, Refusal{Reason: "withheld", Event: e.hlc}, e.change, o.Now())
			}
			if err == nil {
				err = t.settle(e.entry)
			}
		}
		if err != nil {
			return 0, 0, 0, err
		}
	}
	return len(list), again, withheld, nil
}
