package aepwsstore

import (
	"database/sql"
	"fmt"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const selectOne = "SELECT " + columns + " FROM events WHERE seq = ?"

// At returns the event numbered seq, or false if that number is not assigned
// yet. ErrEvicted means that the id in its cursor cannot be checked (B51). At
// blocks like Page.
func (l *Log) At(seq int64) (s Stored, found bool, err error) {
	d := l.opened.Load()
	if d == nil {
		return s, false, nil
	}
	err = d.Snapshot(func(c *sqldb.Conn) error {
		if err := kept(c, seq); err != nil {
			return err
		}
		return c.Rows(selectOne, []any{seq}, func(r *sql.Rows) (err error) {
			s, err = scan(r)
			found = true
			return err
		})
	})
	if err != nil {
		l.stats.failure(err)
		return Stored{}, false, fmt.Errorf("event %d: %w", seq, err)
	}
	return s, found, nil
}

// Evicted returns State().Evicted (E in B51).
func (l *Log) Evicted() int64 { return l.state.Load().Evicted }

// Oldest returns State().Oldest (O in B51), which is 0 for an empty log.
func (l *Log) Oldest() int64 { return l.state.Load().Oldest }
