package devicestore

import (
	"database/sql"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// entry is an entry of a relay's queue, a row of the table "owed": an event to push
// to a relay, or to see in a pull.
type entry struct {
	relay int64
	hlc   string
	seed  bool  // its event is a current row, not in the outbox (DEVICESTORE-4)
	ack   int64 // number of its acknowledgement, 0 while it is to be pushed
}

// settle deletes an entry, and its outbox event if no other relay needs it
// (D31).
func (t *tx) settle(e entry) error {
	l, err := t.relayByID(e.relay)
	if err != nil {
		return err
	}
	n, err := t.Change("DELETE FROM owed WHERE relay = ? AND hlc = ?", e.relay, e.hlc)
	if err != nil || n == 0 {
		return err
	}
	if e.ack == 0 {
		l.unsent--
	} else {
		l.unseen--
	}
	if e.seed {
		return nil
	}
	return t.dropEvent(e.hlc)
}

// deleteEvent forces a lookup per relay. SQLite's own join order would scan all of
// the table "owed".
const deleteEvent = `DELETE FROM outbox WHERE hlc = ? AND NOT EXISTS (
	SELECT 1 FROM relays r CROSS JOIN owed o ON o.relay = r.id AND o.hlc = outbox.hlc) RETURNING envelope IS NULL`

func (t *tx) dropEvent(hlc string) error {
	var unsealed bool
	err := t.Row(deleteEvent, []any{hlc}, &unsealed)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	t.outbox--
	if unsealed {
		t.unsealed--
	}
	return nil
}

// Limits of what Seal holds in memory and stores in one transaction.
const (
	sealCount = 256
	sealBytes = 4 << 20
)

// Seal stores envelopes for up to limit unsealed events, oldest first (D30).
// seal runs without any lock and owns the row that it receives, whose Change is
// 0. An envelope that another process stored meanwhile is kept. n counts the
// envelopes stored, even on error. Errors: seal's, and ErrOwnerChanged if the
// device no longer has that owner, since the envelopes would go to the new one.
func (s *Store) Seal(owner string, limit int, seal func(Row) ([]byte, error)) (n int, err error) {
	after := ""
	for n < limit {
		rows, err := s.unsealed(after, min(limit-n, sealCount))
		if err != nil || len(rows) == 0 {
			return n, err
		}
		after = rows[len(rows)-1].HLC
		envelopes := make([][]byte, 0, len(rows))
		var failed error
		for _, r := range rows {
			e, err := seal(r)
			if err == nil && len(e) == 0 {
				err = fmt.Errorf("%w: empty envelope", ErrInvalid)
			}
			if failed = err; failed != nil {
				break
			}
			envelopes = append(envelopes, e)
		}
		stored, err := s.storeSealed(owner, rows, envelopes)
		n += stored
		if err != nil || failed != nil {
			return n, errors.Join(failed, err)
		}
	}
	return n, nil
}

// selectUnsealed skips carried events. Like seeds they are sealed when they are
// pushed, so one that is too large holds up nothing else.
const selectUnsealed = `SELECT hlc, tbl, id, deleted, data, schema FROM outbox INDEXED BY outbox_unsealed
			WHERE envelope IS NULL AND schema != 0 AND hlc > ? ORDER BY hlc LIMIT ?`

func (s *Store) unsealed(after string, limit int) (rows []Row, err error) {
	size := 0
	err = s.db.Read(func(c *sqldb.Conn) error {
		return rowsUntil(c, selectUnsealed, []any{after, limit}, func(r *sql.Rows) error {
			var row Row
			if err := r.Scan(&row.HLC, &row.Table, &row.ID, &row.Deleted, &row.Data, &row.Schema); err != nil {
				return err
			}
			size += len(row.Data)
			if size > sealBytes && len(rows) > 0 {
				return errEnough
			}
			rows = append(rows, row)
			return nil
		})
	})
	return rows, err
}

// storeSealed stores the envelopes of the first len(envelopes) rows. It drops
// the outbox's plaintext, which the row still has.
func (s *Store) storeSealed(owner string, rows []Row, envelopes [][]byte) (stored int, err error) {
	if len(envelopes) == 0 {
		return 0, nil
	}
	err = s.write(func(t *tx) error {
		if t.owner != owner {
			return ErrOwnerChanged
		}
		stored = 0
		for i, e := range envelopes {
			n, err := t.Change("UPDATE outbox SET envelope = ?, data = NULL WHERE hlc = ? AND envelope IS NULL", e, rows[i].HLC)
			if err != nil {
				return err
			}
			stored += int(n)
		}
		t.unsealed -= int64(stored)
		return nil
	})
	if err != nil {
		return 0, err
	}
	return stored, nil
}

// Pending is an event to push. It has an Envelope if it is sealed, and
// otherwise Deleted and Data. The caller owns its slices.
type Pending struct {
	ID string
	Key
	Deleted  bool
	Data     []byte
	Schema   int
	Envelope []byte
}

// Row returns the event in the form that Seal passes on.
func (p *Pending) Row() Row {
	return Row{Key: p.Key, HLC: p.ID, Deleted: p.Deleted, Data: p.Data, Schema: p.Schema}
}

// pendingOverhead estimates the bytes that sealing adds to a row.
const pendingOverhead = 700

func (p *Pending) bytes() int64 {
	if p.Envelope != nil {
		return int64(len(p.Envelope))
	}
	return int64(len(p.Data))*4/3 + pendingOverhead
}

const selectPending = `SELECT o.hlc, coalesce(b.tbl, r.tbl), coalesce(b.id, r.id), coalesce(b.deleted, r.deleted),
			coalesce(b.data, r.data), coalesce(b.schema, r.schema), b.envelope FROM owed o INDEXED BY owed_ack
			LEFT JOIN outbox b ON o.seed = 0 AND b.hlc = o.hlc
			LEFT JOIN rows r ON o.seed = 1 AND r.change = o.change
			WHERE o.relay = ? AND o.ack = 0 AND o.hlc > ? AND (NOT ? OR coalesce(b.deleted, r.deleted))
			ORDER BY o.hlc LIMIT ?`

// Selection narrows down the events that Unsent returns. The zero value selects
// all.
type Selection struct {
	After     string // only events with a greater id
	Deletions bool   // only deletions
}

// Unsent returns unacknowledged events for the relay, in id order (D31): at most
// maxCount events and maxBytes of envelopes, but always the first event. A maxCount
// outside 1..MaxPageEvents means MaxPageEvents. The sizes of unsealed events are
// estimated.
func (s *Store) Unsent(id int64, from Selection, maxCount int, maxBytes int64) (queued []Pending, err error) {
	if maxCount < 1 || maxCount > MaxPageEvents {
		maxCount = MaxPageEvents
	}
	size := int64(0)
	err = s.db.Read(func(c *sqldb.Conn) error {
		if err := haveRelay(c, id); err != nil {
			return err
		}
		return rowsUntil(c, selectPending, []any{id, from.After, from.Deletions, maxCount}, func(r *sql.Rows) error {
			var p Pending
			if err := r.Scan(&p.ID, &p.Table, &p.Key.ID, &p.Deleted, &p.Data, &p.Schema, &p.Envelope); err != nil {
				return err
			}
			size += p.bytes()
			if size > maxBytes && len(queued) > 0 {
				return errEnough
			}
			queued = append(queued, p)
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return queued, nil
}

// Acknowledge records that the relay has stored events (D31). They are kept until a
// pull returns them, because the relay may be restored from a backup
// (DEVICESTORE-5). It ignores ids that are not queued, and does nothing if the
// relay's generation has changed.
func (s *Store) Acknowledge(id, generation int64, ids []string) error {
	if len(ids) > MaxPageEvents {
		return fmt.Errorf("%w: %d acknowledgements, at most %d", ErrInvalid, len(ids), MaxPageEvents)
	}
	if len(ids) == 0 {
		return nil
	}
	return s.write(func(t *tx) error {
		l, err := t.relayByID(id)
		if err != nil || l.generation != generation {
			return err
		}
		l.acked = true
		l.acks++
		for _, hlc := range ids {
			n, err := t.Change("UPDATE owed SET ack = ? WHERE relay = ? AND hlc = ? AND ack = 0", l.acks, id, hlc)
			if err != nil {
				return err
			}
			l.unsent -= n
			l.unseen += n
		}
		return t.dequeue("relay = ? AND ack = ? AND tries = ?", id, l.acks, resend)
	})
}
