package historystore

import (
	"cmp"
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const (
	selectOldRows = "SELECT number, id, bytes, length(parts), stored_at FROM batches "
	// listedNumbers takes the result of listOf as its argument.
	listedNumbers = "(SELECT value FROM json_each(?))"
)

func listOf(numbers []uint64) string {
	list := []byte{'['}
	for i, number := range numbers {
		if i > 0 {
			list = append(list, ',')
		}
		list = strconv.AppendUint(list, number, 10)
	}
	return string(append(list, ']'))
}

// oldRow is a row that may be dropped.
type oldRow struct {
	number   uint64
	id       string
	size     size
	storedAt int64
}

// holderName is empty for a row without a holder.
func (r oldRow) holderName() string {
	_, name, _ := strings.Cut(r.id, " ")
	return name
}

// selectRows returns a query's rows while take agrees. With errEnough, take accepts a last row.
func selectRows(c *sqldb.Conn, query string, args []any, take func(oldRow) (bool, error)) (taken []oldRow, err error) {
	err = c.Rows(query, args, func(rows *sql.Rows) error {
		var r oldRow
		if err := rows.Scan(&r.number, &r.id, &r.size.bytes, &r.size.packed, &r.storedAt); err != nil {
			return err
		}
		ok, err := take(r)
		if !ok {
			return cmp.Or(err, errEnough)
		}
		taken = append(taken, r)
		return err
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return taken, err
}

func (l *Log) tooLarge(bytes int64) bool { return l.cfg.MaxBytes > 0 && bytes > l.cfg.MaxBytes }

// goesInOrder reports whether a trim for size simply removes the log's oldest row, instead of
// the oldest row of the largest fleet. It does while rows without a holder are left, and while
// only one fleet has rows.
func (t *totals) goesInOrder() bool {
	fleets := 0
	for i := range t.holders {
		if h := &t.holders[i]; h.size.bytes > 0 && strings.HasPrefix(h.name, fleetPrefix) {
			fleets++
		}
	}
	return t.trimmed < t.mixed || fleets <= 1
}

// expired returns the log's first rows, as far as they are too old or the step takes them.
func (l *Log) expired(c *sqldb.Conn, t *totals, s *step) ([]oldRow, error) {
	const selectDate = "SELECT stored_at FROM batches WHERE number >= ? ORDER BY number LIMIT 1"
	end := t.spared
	if t.trimmed < t.mixed {
		end = min(end, t.mixed+1)
	} else if !t.goesInOrder() {
		end = 0
	}
	return selectRows(c, selectOldRows+"ORDER BY number", nil, func(r oldRow) (bool, error) {
		// A batch that a wrong clock has dated in the future would stop retention until then.
		// It takes the age of a later batch (R854).
		storedAt, err := c.StoredBy(selectDate, int64(r.number), r.storedAt, l.cfg.Now())
		if s.budget > 0 && l.tooOld(storedAt) {
			return s.take(r), err
		}
		return r.number < end && s.takeForSize(r), err
	})
}

// nextToGo returns the next rows to trim for age or size. forShare says that they were chosen
// because their holders (usually fleets) use the most space. The rows of the latest commit are
// never chosen for size, so if the largest holder has no others, the log stays too large until
// the next commit.
func (l *Log) nextToGo(c *sqldb.Conn, t *totals, s *step) (rows []oldRow, forShare bool, err error) {
	rows, err = l.expired(c, t, s)
	if err == nil && len(rows) == 0 && !s.held && s.excess > 0 && !t.goesInOrder() {
		forShare = true
		rows, err = fromLargest(c, t, s)
	}
	t.held = s.held
	return rows, forShare, err
}

// released returns those of the rows due for trimming that the guard allows to be removed.
// No other rows are removed in place of the rest, or a quiet fleet would lose events because of
// a noisy one.
func (l *Log) released(t *totals, rows []oldRow) []oldRow {
	free := l.guard.release(rows)
	t.held = len(free) == 0 && len(rows) > 0
	return free
}

// trim drops the rows that exceed a limit, as far as one step goes (R808, R1811).
func (l *Log) trim(c *sqldb.Conn, t *totals, s *step) error {
	for {
		if l.tooLarge(t.bytes) && !t.goesInOrder() {
			if err := t.recount(c); err != nil {
				return err
			}
		}
		rows, forShare, err := l.nextToGo(c, t, s)
		if err != nil || len(rows) == 0 {
			return err
		}
		if err := l.drop(c, t, rows, forShare); err != nil {
			return err
		}
		if s.held || s.budget <= 0 || s.excess <= 0 {
			return nil
		}
	}
}

// drop deletes the first rows of the log or, with forShare, of their holders. It sorts the
// rows, so that it visits each page once, however many holders have rows in it.
func (l *Log) drop(c *sqldb.Conn, t *totals, rows []oldRow, forShare bool) error {
	slices.SortFunc(rows, func(a, b oldRow) int { return cmp.Compare(a.number, b.number) })
	for _, r := range rows {
		t.release(r.number, r.id, r.size)
		if err := t.noteDrop(c, r); err != nil {
			return err
		}
	}
	if l.trimmedAt.IsZero() {
		l.trimmedAt = l.cfg.Now()
	}
	last := rows[len(rows)-1].number
	if !forShare {
		t.trimmed = last
		return c.Exec("DELETE FROM batches WHERE number <= ?", last)
	}
	numbers := make([]uint64, len(rows))
	for i, r := range rows {
		numbers[i] = r.number
		if fleet, ok := strings.CutPrefix(r.holderName(), fleetPrefix); ok && !slices.Contains(t.squeezed, fleet) {
			t.squeezed = append(t.squeezed, fleet)
		}
	}
	err := c.Exec("DELETE FROM batches WHERE number IN "+listedNumbers, listOf(numbers))
	if err == nil {
		err = c.Row("SELECT coalesce(min(number) - 1, ?) FROM batches", []any{last}, &t.trimmed)
	}
	return err
}

// noteDrop records who loses a row. It unpacks a row without a holder to find that out.
func (t *totals) noteDrop(c *sqldb.Conn, r oldRow) error {
	name := r.holderName()
	names := []string{name}
	if name == "" {
		var err error
		if names, err = holdersIn(c, r.number); err != nil {
			return err
		}
	}
	for _, name := range names {
		if name == restoreHolder {
			t.unknown = r.number
		}
		h := t.holder(name)
		if r.number/runRows != h.dropped.Batch/runRows {
			if err := c.Exec("DELETE FROM runs WHERE holder = ? AND first <= ?", name, int64(r.number)-runRows); err != nil {
				return err
			}
		}
		h.dropped = history.Drop{Batch: r.number, Millis: max(h.dropped.Millis, r.storedAt)}
	}
	return nil
}

// holdersIn returns who would hold the records of a row. One that cannot be read concerns
// all fleets, as a restore does.
func holdersIn(c *sqldb.Conn, number uint64) (names []string, _ error) {
	var row []byte
	err := c.Row("SELECT parts FROM batches WHERE number = ?", []any{number}, &row)
	if err != nil && !sqldb.Corrupt(err) {
		return nil, err
	}
	parts, ok := decodeParts(row)
	for _, part := range parts {
		records, err := history.Unpack(part)
		ok = ok && err == nil
		for i := range records {
			name := fleetPrefix + records[i].Fleet
			if records[i].Kind == history.KindDelete {
				name = markersHolder
			}
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	if !ok {
		names = append(names, restoreHolder)
	}
	return names, nil
}
