package devicestore

import (
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// postpone keeps an event until its time comes or its schema is known
// (DEVICESTORE-7).
func (in *pageTx) postpone(e *Event) error {
	if in.deferred >= int64(in.opt.DeferredMax) || in.deferredBytes+int64(len(e.Plain)) > in.opt.DeferredMaxBytes {
		return fmt.Errorf("%w: %d, with %d bytes", ErrDeferredFull, in.deferred, in.deferredBytes)
	}
	n, err := in.Change("INSERT OR IGNORE INTO deferred (hlc, kind, schema, tried, plain, tbl, id) VALUES (?, ?, ?, 0, ?, ?, ?)",
		e.ID, e.Defer, e.Schema, e.Plain, e.Table, e.Key.ID)
	if err != nil || n == 0 {
		return err
	}
	in.deferred++
	in.deferredBytes += int64(len(e.Plain))
	in.sum.Deferred++
	return in.unpurge(e.Key)
}

// Outdated returns the keys of the rows that a deferred event will replace.
func (s *Store) Outdated(rows []Row) (keys []Key, err error) {
	err = s.db.Read(func(c *sqldb.Conn) error {
		if n, err := c.Int("SELECT deferred FROM state"); err != nil || n == 0 {
			return err
		}
		for _, r := range rows {
			n, err := c.Int("SELECT EXISTS (SELECT 1 FROM deferred WHERE tbl = ? AND id = ? AND hlc > ?)", r.Table, r.ID, r.HLC)
			if err != nil {
				return err
			}
			if n > 0 {
				keys = append(keys, r.Key)
			}
		}
		return nil
	})
	return keys, err
}

// Limits of one transaction of ApplyDue.
const (
	dueCount = 256
	dueBytes = 4 << 20
)

// due is a deferred event that may be applied now.
type due struct {
	hlc   string
	kind  Defer
	plain []byte
	event Event
	err   error
}

// ApplyDue applies, in id order, the deferred events whose time has come or
// whose schema is now supported. decode parses an event's plaintext and runs
// without any lock. If it returns an Unknown event (whose ID may be ""), that
// event waits for a higher schema. If it fails, the event is dropped and
// counted as bad_payload under no relay. rows counts the changed rows, even on
// error.
func (s *Store) ApplyDue(now time.Time, schema int, decode func(plain []byte) (Event, error)) (rows int, err error) {
	for after := ""; ; {
		list, err := s.due(after, now, schema)
		if err != nil || len(list) == 0 {
			return rows, err
		}
		after = list[len(list)-1].hlc
		for i := range list {
			d := &list[i]
			if d.event, d.err = decode(d.plain); d.err == nil && d.event.ID != d.hlc && (d.event.Defer != Unknown || d.event.ID != "") {
				d.err = errors.New("another id")
			}
		}
		n, err := s.applyDue(list, now, schema)
		if err != nil {
			return rows, err
		}
		rows += n
	}
}

const selectAnyDue = `SELECT EXISTS (SELECT 1 FROM deferred WHERE kind = 1 AND hlc > ? AND hlc < ?)
			OR EXISTS (SELECT 1 FROM deferred WHERE kind = 2 AND schema <= ? AND tried < ?)`

const selectDue = `SELECT hlc, kind, plain FROM deferred WHERE hlc > ?
			AND (kind = 1 AND hlc < ? OR kind = 2 AND schema <= ? AND tried < ?) ORDER BY hlc LIMIT ?`

// due reads the next batch of due events. It checks two indexes first, so the
// table is scanned only if something is due.
func (s *Store) due(after string, now time.Time, schema int) (list []due, err error) {
	future := before(now.UnixMilli() + 1)
	size := 0
	err = s.db.Read(func(c *sqldb.Conn) error {
		n, err := c.Int(selectAnyDue, after, future, schema, schema)
		if err != nil || n == 0 {
			return err
		}
		return rowsUntil(c, selectDue,
			[]any{after, future, schema, schema, dueCount}, func(r *sql.Rows) error {
				var d due
				if err := r.Scan(&d.hlc, &d.kind, &d.plain); err != nil {
					return err
				}
				size += len(d.plain)
				if size > dueBytes && len(list) > 0 {
					return errEnough
				}
				list = append(list, d)
				return nil
			})
	})
	return list, err
}

func (s *Store) applyDue(list []due, now time.Time, schema int) (rows int, err error) {
	err = s.write(func(t *tx) error {
		rows = 0
		for i := range list {
			applied, err := t.applyDeferred(&list[i], now, schema)
			if err != nil {
				return err
			}
			if applied {
				rows++
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return rows, nil
}

// applyDeferred applies a deferred event, or defers it for another reason.
func (t *tx) applyDeferred(d *due, now time.Time, schema int) (applied bool, err error) {
	e := &d.event
	if d.err == nil && e.Defer != Unknown {
		e.Defer = Apply
	}
	ahead, err := false, error(nil)
	if d.err == nil {
		h, parseErr := synccrypt.ParseHLC(d.hlc)
		ahead, d.err = h.Millis-now.UnixMilli() > MaxAhead.Milliseconds(), parseErr
	}
	if d.err == nil && e.Defer == Apply && !ahead {
		_, d.err = e.examine(now)
	}
	switch {
	case d.err == nil && e.Defer == Unknown:
		return false, t.Exec("UPDATE deferred SET kind = 2, schema = ?, tried = ? WHERE hlc = ? AND kind = ?",
			max(e.Schema, 0), schema, d.hlc, d.kind)
	case d.err == nil && ahead:
		return false, t.Exec("UPDATE deferred SET kind = 1 WHERE hlc = ? AND kind = ?", d.hlc, d.kind)
	}
	n, err := t.Change("DELETE FROM deferred WHERE hlc = ? AND kind = ?", d.hlc, d.kind)
	if err != nil || n == 0 {
		return false, err // another process has handled it
	}
	t.deferred--
	t.deferredBytes -= int64(len(d.plain))
	if d.err != nil {
		return false, t.dropUnreadable(d.hlc, now)
	}
	t.absorb(e.ID)
	return t.apply(e, 0)
}

// NextDue returns when the first future event is due, or false if there is
// none.
func (s *Store) NextDue() (at time.Time, found bool, err error) {
	var first string
	err = s.db.Read(func(c *sqldb.Conn) error {
		return c.Row("SELECT coalesce(min(hlc), '') FROM deferred WHERE kind = 1", nil, &first)
	})
	if err != nil || first == "" {
		return time.Time{}, false, err
	}
	h, err := synccrypt.ParseHLC(first)
	if err != nil {
		return time.Time{}, false, fmt.Errorf("%w: deferred: %w", ErrUnreadable, err)
	}
	return time.UnixMilli(h.Millis).UTC(), true, nil
}

// before returns a bound such that id < bound exactly for ids earlier than ms.
func before(ms int64) string {
	const last = 9_999_999_999_999 // 13 digits (D12)
	if ms > last {
		return ":" // above all digits
	}
	return fmt.Sprintf("%013d", max(ms, 0))
}
