package firehosestore

import (
	"database/sql"
	"fmt"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Load implements firehoseserver.Marks. It returns the zero State if nothing is
// stored, and ErrUnreadable if the rows are invalid.
func (s *Store) Load() (state.Numbers, error) {
	st, err := s.load()
	if err != nil {
		return state.Numbers{}, err
	}
	s.known.Store(&st)
	return st, nil
}

func (s *Store) load() (st state.Numbers, err error) {
	err = s.read(func(c *sqldb.Conn) error {
		st, err = readState(c)
		return err
	})
	return st, err
}

// Foreign implements firehoseserver.Marks. It opens a database that another relay has
// created since the start.
func (s *Store) Foreign() (int64, error) {
	if s.opened.Load() == nil && sqldb.Size(s.cfg.Path) != 0 {
		s.mu.Lock()
		_, err := s.openLocked()
		s.mu.Unlock()
		if err != nil {
			return 0, err
		}
	}
	st, err := s.load()
	if err != nil {
		return 0, err
	}
	foreign := s.foreign(st)
	if foreign != 0 {
		s.known.Store(&st)
	}
	return foreign, nil
}

// foreign returns the highest number that other relays may use according to st,
// or 0 if this process knows of all reservations. The numbers between a clean
// mark and the reserved number are free only while that mark stands.
func (s *Store) foreign(st state.Numbers) int64 {
	known := s.known.Load()
	if st.Reserved > known.Reserved || (known.Clean && (!st.Clean || st.Last != known.Last)) {
		return max(st.Reserved, st.Last)
	}
	return 0
}

// Reserve implements firehoseserver.Marks (F25, FIREHOSESTORE-2). It fails with
// ErrInvalid and write errors.
func (s *Store) Reserve(upTo, count int64) (state.Reservation, error) {
	if min(upTo, count) < 1 || max(upTo, count) > state.MaxNumber {
		return state.Reservation{}, fmt.Errorf("%w: reserve %d numbers, up to %d", ErrInvalid, count, upTo)
	}
	var got state.Reservation
	err := s.write(func(c *sqldb.Conn) error {
		st, err := readState(c)
		if err != nil {
			return err
		}
		got = state.Reservation{Foreign: s.foreign(st), UpTo: max(upTo, st.Reserved)}
		switch {
		case got.Foreign != 0:
			got.UpTo = max(got.UpTo, got.Foreign+count)
		case st.Clean: // other relays notice a reservation by a higher number
			got.UpTo = max(got.UpTo, st.Reserved+1)
		}
		got.UpTo = min(got.UpTo, state.MaxNumber)
		if err := eraseClean(c); err != nil {
			return err
		}
		return schema.SetNumber(c, keyReserved, got.UpTo)
	})
	if err != nil {
		return state.Reservation{}, err
	}
	s.known.Store(&state.Numbers{Reserved: got.UpTo})
	return got, nil
}

func eraseClean(c *sqldb.Conn) error {
	return c.Exec("DELETE FROM firehose_meta WHERE key IN (?, ?, ?)", keyCleanLast, keyCleanOutdated, keyCleanAt)
}

// StoreClean implements firehoseserver.Marks (F25, F48); at is stored in
// milliseconds. It does nothing without a database, because no number was used,
// or if the mark would hide another relay's reservation. It fails with
// ErrInvalid or a write error.
func (s *Store) StoreClean(last, outdated int64, at time.Time) error {
	if last < 0 || last > state.MaxNumber || outdated < 0 || outdated > state.MaxNumber {
		return fmt.Errorf("%w: clean stop at %d, outdated %d", ErrInvalid, last, outdated)
	}
	if s.opened.Load() == nil {
		return nil
	}
	return s.write(func(c *sqldb.Conn) error {
		if st, err := readState(c); err != nil || s.foreign(st) != 0 {
			return err
		}
		for _, f := range []struct {
			key string
			n   int64
		}{{keyCleanLast, last}, {keyCleanOutdated, outdated}, {keyCleanAt, at.UnixMilli()}} {
			if err := schema.SetNumber(c, f.key, f.n); err != nil {
				return err
			}
		}
		return nil
	})
}

// readState reads all keys in one statement, and so from one snapshot.
func readState(c *sqldb.Conn) (st state.Numbers, err error) {
	found := make(map[string]int64, 4)
	err = c.Rows("SELECT key, CAST(value AS TEXT) FROM firehose_meta WHERE key IN (?, ?, ?, ?)",
		[]any{keyReserved, keyCleanLast, keyCleanOutdated, keyCleanAt}, func(rows *sql.Rows) error {
			var key string
			var text sql.NullString
			if err := rows.Scan(&key, &text); err != nil {
				return err
			}
			n, err := strconv.ParseInt(text.String, 10, 64)
			if err != nil || (key != keyCleanAt && (n < 0 || n > state.MaxNumber)) {
				return fmt.Errorf("%w: firehose_meta: %s is %q", ErrUnreadable, key, text.String)
			}
			found[key] = n
			return nil
		})
	if err != nil {
		return st, schema.Explain(err)
	}
	if _, ok := found[keyReserved]; !ok {
		return st, fmt.Errorf("%w: firehose_meta: no %s", ErrUnreadable, keyReserved)
	}
	st.Reserved = found[keyReserved]
	switch len(found) {
	case 1:
	case 4:
		st.Clean = true
		st.Last = found[keyCleanLast]
		st.Outdated = found[keyCleanOutdated]
		st.At = time.UnixMilli(found[keyCleanAt])
	default:
		return state.Numbers{}, fmt.Errorf("%w: firehose_meta: incomplete record of a clean stop", ErrUnreadable)
	}
	return st, nil
}
