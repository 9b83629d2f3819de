package historystore

import (
	"context"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// forgetter removes erased fleets from the shares, which each commit rewrites and each read
// decodes (R4494). Owned by Open, and then by the background goroutine.
type forgetter struct {
	log *Log
	// What the last round has seen. Fleets that have only left stay vacant for good, so the
	// erasures are read again only if one of these has changed.
	vacant   []holder
	erasedTo int64
}

// run takes the write lock only if there is something to remove.
func (f *forgetter) run(ctx context.Context) error {
	if err := f.log.dropLeftBehind(ctx); err != nil {
		return err
	}
	next := forgetter{log: f.log}
	var due []string
	err := f.log.read(func(c *sqldb.Conn, t *totals) (err error) {
		next.vacant = t.vacant()
		next.erasedTo, _, err = schema.Number(c, erasedToKey)
		isUnchanged := next.erasedTo == f.erasedTo && slices.Equal(next.vacant, f.vacant)
		if err != nil || isUnchanged {
			return err
		}
		due, err = t.forgettable(c)
		return err
	})
	if err == nil && len(due) > 0 {
		err = f.log.write(ctx, forgetErased)
	}
	if err == nil {
		*f = next
	}
	return err
}

// dropLeftBehind drops the rows of leftBehind, in short transactions.
func (l *Log) dropLeftBehind(ctx context.Context) error {
	for {
		var rows []oldRow
		err := l.read(func(c *sqldb.Conn, t *totals) (err error) {
			rows, err = l.leftBehind(c, t, 1)
			return err
		})
		if err != nil || len(rows) == 0 {
			return err
		}
		err = l.write(ctx, func(c *sqldb.Conn, t *totals) error {
			rows, err := l.leftBehind(c, t, max(min(sliceBytes, l.db.Room()), 1))
			if err != nil || len(rows) == 0 {
				return err
			}
			return l.drop(c, t, rows, false)
		})
		if err != nil {
			return err
		}
	}
}

// leftBehind returns the log's first rows, up to about budget bytes, if they are of erased fleets
// and a trim has dropped a later row (R4495). An erasure leaves a few bytes of each row, so such
// a fleet never holds most, and its holder would stay until the rows are too old.
func (l *Log) leftBehind(c *sqldb.Conn, t *totals, budget int64) ([]oldRow, error) {
	erasedTo, _, err := schema.Number(c, erasedToKey)
	end := min(uint64(erasedTo), t.latestDrop())
	if err != nil || end <= t.trimmed {
		return nil, err
	}
	rows, err := selectRows(c, selectOldRows+"WHERE number < ? ORDER BY number", []any{end}, func(r oldRow) (bool, error) {
		fleet, isFleet := strings.CutPrefix(r.holderName(), fleetPrefix)
		if !isFleet || budget <= 0 {
			return false, nil
		}
		budget -= max(r.size.bytes, minRowBytes)
		erasures, err := c.Int("SELECT count(*) FROM erasures WHERE fleet = ? AND batch > ?", fleet, r.number)
		return erasures > 0, err
	})
	return l.released(t, rows), err
}

// forgetErased looks at the holders again, because a fleet's name may be back in use.
func forgetErased(c *sqldb.Conn, t *totals) error {
	due, err := t.forgettable(c)
	if err != nil {
		return err
	}
	for _, name := range due {
		if err := c.Exec("DELETE FROM runs WHERE holder = ?", name); err != nil {
			return err
		}
	}
	t.holders = slices.DeleteFunc(t.holders, func(h holder) bool {
		_, isDue := slices.BinarySearch(due, h.name)
		return isDue
	})
	return nil
}

// forgettable returns the sorted names of the vacant holders whose last drop precedes an
// erasure of their fleet. No reader gets a gap for such a drop, so it needs no other record.
// A later drop is the gap of a new fleet with the same name.
func (t *totals) forgettable(c *sqldb.Conn) (names []string, err error) {
	var erased history.Erasures
	vacant := t.vacant()
	if len(vacant) > 0 {
		erased, err = erasuresAfter(c, 0)
	}
	for _, h := range vacant {
		if h.dropped.Batch < erased[strings.TrimPrefix(h.name, fleetPrefix)].Batch {
			names = append(names, h.name)
		}
	}
	return names, err
}

// vacant returns the fleets' holders that have no rows, not even emptied ones, and explain no
// hole. Without a drop above trimmed, its hole would read as damage (see latestDrop).
func (t *totals) vacant() (list []holder) {
	for _, h := range t.holders {
		if strings.HasPrefix(h.name, fleetPrefix) && h.size == (size{}) && h.dropped.Batch <= t.trimmed {
			list = append(list, h)
		}
	}
	return list
}
