package historystore

import (
	"context"
	"database/sql"
	"errors"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Read implements history.Source. Each call has its own snapshot, so that a slow
// caller does not make a relay's WAL grow.
func (f *File) Read(_ context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	return f.readHeld(nil, from, to, maxBytes)
}

// ReadFleets implements history.FleetSource. An export saves what is left of a damaged file, so
// this passes over rows only if it is sure to find all of the fleets' own.
func (f *File) ReadFleets(_ context.Context, fleets []string, from, to uint64, maxBytes int) (history.Slice, error) {
	return f.readHeld(holdersFor(fleets), from, to, maxBytes)
}

func (f *File) readHeld(holders []string, from, to uint64, maxBytes int) (s history.Slice, err error) {
	err = f.read(func(c *sqldb.Conn, t *totals) (err error) {
		if holders != nil && f.guessed == nil && f.areIndexed(t, holders) {
			from = max(from, min(t.firstHeld(c, holders, max(from, t.trimmed+1)), to))
		} else {
			holders = nil
		}
		v := view{totals: t, drops: t.drops()}
		s, err = v.slice(c, holders, from, to, maxBytes)
		return err
	})
	return s, err
}

func (f *File) areIndexed(t *totals, holders []string) bool {
	for _, name := range holders {
		if _, isChecked := f.indexed[name]; !isChecked {
			f.indexed[name] = t.isIndexed(f.c, name)
		}
		if !f.indexed[name] {
			return false
		}
	}
	return true
}

// firstHeld returns the first number from one on that may be a row of the holders, or else the
// number of the next append.
func (t *totals) firstHeld(c *sqldb.Conn, holders []string, from uint64) uint64 {
	if from <= t.mixed {
		return from
	}
	first := t.last + 1
	for _, name := range holders {
		var run uint64
		err := c.Row(selectNextRun, []any{name, int64(from) - runRows}, &run)
		if err == nil {
			first = min(first, run)
		} else if !errors.Is(err, sql.ErrNoRows) { // the rows may still be readable
			return from
		}
	}
	return max(first, from)
}

// isIndexed reports whether runs and ids lead to all bytes of a holder's share, which has a checksum.
func (t *totals) isIndexed(c *sqldb.Conn, name string) bool {
	const query = "SELECT coalesce(sum(bytes), 0) FROM runs CROSS JOIN batches ON number BETWEEN first AND first + ? - 1" +
		" WHERE holder = ? AND number > ? AND " + holderColumn + " = holder"
	var share int64
	if i, found := t.find(name); found {
		share = t.holders[i].size.bytes
	}
	reached, err := c.Int(query, runRows, name, t.mixed)
	return err == nil && reached == share
}
