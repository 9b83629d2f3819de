package historystore

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Both queries return every row of a range, so that a missing one is noticed. The second has
// NULL for the parts of other fleets' rows, which SQLite then does not read, and their holder.
const (
	ofRange        = " FROM batches WHERE number BETWEEN ? AND ? ORDER BY number"
	selectAllRows  = "SELECT number, bytes, parts, NULL" + ofRange
	selectHeldRows = "SELECT number, bytes, iif(number > ? AND " + isOtherFleets + ", NULL, ifnull(parts, x'')), " + holderColumn + ofRange
	isOtherFleets  = holderColumn + " NOT IN (SELECT value FROM json_each(?))"
)

// errUnknownHolder means that a row may be anybody's. Unlike the shares, its id has no checksum.
var errUnknownHolder = errors.New("a row's holder has no share")

var _ history.FleetSource = (*Log)(nil)

// Read implements history.Log.
func (l *Log) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	return l.readHeld(ctx, nil, from, to, maxBytes)
}

// ReadFleets implements history.FleetSource. It does not skip by the table runs, where a damaged
// entry would hide rows without a gap. Only a reader of the whole log can afford to check that table.
func (l *Log) ReadFleets(ctx context.Context, fleets []string, from, to uint64, maxBytes int) (history.Slice, error) {
	return l.readHeld(ctx, holdersFor(fleets), from, to, maxBytes)
}

func (l *Log) readHeld(ctx context.Context, holders []string, from, to uint64, maxBytes int) (s history.Slice, err error) {
	err = l.readView(func(c *sqldb.Conn, v *view) (err error) {
		s, err = v.slice(c, holders, from, to, maxBytes)
		return err
	})
	used := 0
	for _, b := range s.Batches {
		used += packedBytes(b.Parts)
	}
	l.start.Step(ctx, used)
	return s, err
}

// holdersFor returns the holders whose rows concern a reader of some fleets.
func holdersFor(fleets []string) []string {
	holders := []string{markersHolder, restoreHolder}
	for _, name := range fleets {
		holders = append(holders, fleetPrefix+name)
	}
	return holders
}

// view is the totals as reads need them. The shares have an entry for each fleet, and take far
// longer to decode than a batch to read, so reads share a view until a commit. Immutable.
type view struct {
	*totals
	drops  *history.Drops
	column []byte
}

// readView is Log.read for an f that does not change the totals.
func (l *Log) readView(f func(*sqldb.Conn, *view) error) error {
	return l.db.Snapshot(func(c *sqldb.Conn) error {
		v, err := l.viewOf(c)
		if err != nil {
			return err
		}
		return f(c, v)
	})
}

func (l *Log) viewOf(c *sqldb.Conn) (*view, error) {
	t := new(totals)
	var column []byte
	if err := c.Row(selectShares, nil, &t.trimmed, &t.last, &t.bytes, &column); err != nil {
		return nil, err
	}
	if v := l.view.Load(); v != nil && v.extent == t.extent && bytes.Equal(v.column, column) {
		return v, nil
	}
	if err := t.decodeShares(column); err != nil {
		return nil, err
	}
	v := &view{t, t.drops(), column}
	l.view.Store(v)
	return v, nil
}

// slice reads the rows of some holders, or of all if holders is nil.
func (v *view) slice(c *sqldb.Conn, holders []string, from, to uint64, maxBytes int) (history.Slice, error) {
	if from <= to && to > v.last {
		return history.Slice{}, history.ErrReplaced
	}
	if holders != nil {
		to = min(to, max(from, v.trimmed+1)+runRows-1)
	}
	batches, next, err := readRows(c, v.totals, holders, from, to, maxBytes)
	s := history.Slice{First: v.trimmed + 1, Next: next, Drops: v.drops}
	for _, b := range batches {
		s.Batches = append(s.Batches, history.Batch{Number: b.number, Parts: b.parts})
	}
	return s, err
}

// readSlice reads about sliceBytes of the rows from to last, and says where to go on.
// It returns none only if all are dropped.
func readSlice(c *sqldb.Conn, t *totals, from, last uint64) (batches []batch, next uint64, err error) {
	return readRows(c, t, nil, from, last, sliceBytes)
}

// readRows is readSlice with a limit on the packed size too.
// Unless holders is nil, it passes over the rows of other fleets.
func readRows(c *sqldb.Conn, t *totals, holders []string, from, last uint64, maxPacked int) (batches []batch, next uint64, err error) {
	next = max(from, t.trimmed+1)
	if next > last {
		return nil, next, nil
	}
	query, args := selectAllRows, []any{next, last}
	if holders != nil {
		list, _ := json.Marshal(holders) // strings cannot fail
		query, args = selectHeldRows, []any{t.mixed, string(list), next, last}
	}
	first := next
	total := 0
	packed := 0
	holesEnd := t.latestDrop() + 1
	err = c.Rows(query, args, func(rows *sql.Rows) error {
		var number uint64
		var size int
		var row sql.Null[[]byte]
		var holder sql.NullString
		if err := rows.Scan(&number, &size, &row, &holder); err != nil {
			return history.ErrDamaged // a column has the wrong type
		}
		if number < next || number > max(next, holesEnd) {
			return history.ErrDamaged
		}
		next = number + 1
		if row.Valid || holders == nil {
			parts, ok := decodeParts(row.V)
			if !ok {
				parts = [][]byte{nil} // not a valid group, so the Journal reports and skips it
			}
			batches = append(batches, batch{number, parts})
			total += max(size, len(row.V))
			packed += len(row.V)
		} else if _, isKnown := t.find(holder.String); !isKnown {
			return errUnknownHolder
		}
		if total >= sliceBytes || packed >= max(maxPacked, 1) || next > last {
			return errEnough
		}
		return nil
	})
	switch {
	case errors.Is(err, errUnknownHolder):
		return readRows(c, t, nil, from, last, maxPacked)
	case errors.Is(err, errEnough):
		return batches, next, nil
	case err == nil && last < holesEnd:
		return batches, last + 1, nil
	case err == nil, errors.Is(err, history.ErrDamaged), sqldb.Corrupt(err):
		if next > first { // the next call begins at the damage, and reports it
			return batches, next, nil
		}
		return nil, 0, fmt.Errorf("%w in row %d of %s: %s", history.ErrDamaged, next, FileName, damageAdvice)
	}
	return nil, 0, err
}
