package historystore

import (
	"cmp"
	"database/sql"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const (
	// minRowBytes is what a row costs of a trim's budget: an erased one takes time too.
	minRowBytes = 256
	// One step of a trim removes 1/stepShare of a holder's bytes, up to stepBytes. If it removed
	// single rows, fleets of equal size would take turns as the largest, and each would cost
	// every commit several statements.
	stepShare = 256
	stepBytes = 64 << 10

	selectOldRows = "SELECT number, id, bytes, length(parts), stored_at FROM batches "
)

// oldRow is a row that may be dropped.
type oldRow struct {
	number   uint64
	id       string
	size     size
	storedAt int64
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
// the oldest row of the largest fleet. It does while rows of release 1.0.0 are left, and while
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

// expired returns the first rows that exceed a limit, up to about budget bytes.
func (l *Log) expired(c *sqldb.Conn, t *totals, budget int64) ([]oldRow, error) {
	const selectDate = "SELECT stored_at FROM batches WHERE number >= ? ORDER BY number LIMIT 1"
	left, end := t.bytes, t.spared
	if t.trimmed < t.mixed {
		end = min(end, t.mixed+1)
	} else if !t.goesInOrder() {
		end = 0
	}
	return selectRows(c, selectOldRows+"ORDER BY number", nil, func(r oldRow) (bool, error) {
		// A batch that a wrong clock has dated in the future would stop retention until then.
		// It takes the age of a later batch (R854).
		storedAt, err := c.StoredBy(selectDate, int64(r.number), r.storedAt, l.cfg.Now())
		due := budget > 0 && ((l.tooLarge(left) && r.number < end) || l.tooOld(storedAt))
		left -= r.size.bytes
		budget -= max(r.size.bytes, minRowBytes)
		return due, err
	})
}

// nextToGo returns the next rows to trim for age or size. forShare says that they were chosen
// because their holder (usually a fleet) uses the most space. The rows of the latest commit are
// never chosen for size, so if that holder has no others, the log stays too large until the
// next commit.
func (l *Log) nextToGo(c *sqldb.Conn, t *totals, budget int64) (rows []oldRow, forShare bool, err error) {
	rows, err = l.expired(c, t, budget)
	if err != nil || len(rows) > 0 || !l.tooLarge(t.bytes) || t.goesInOrder() {
		return l.released(t, rows), false, err
	}
	for _, h := range t.largestFirst(func(s size) int64 { return s.bytes }) {
		rows, err = oldestOf(c, h, t.spared, min(t.bytes-l.cfg.MaxBytes, h.size.bytes/stepShare, budget))
		if err != nil || len(rows) > 0 || h.name != markersHolder {
			break
		}
	}
	return l.released(t, rows), true, err
}

// released returns those of the rows due for trimming that the guard allows to be removed.
// No other rows are removed in place of the rest, or a quiet fleet would lose events because of
// a noisy one.
func (l *Log) released(t *totals, rows []oldRow) []oldRow {
	free := l.guard.release(rows)
	t.held = len(free) == 0 && len(rows) > 0
	return free
}

// trim drops about budget bytes of the rows that exceed a limit (R808, R1811).
func (l *Log) trim(c *sqldb.Conn, t *totals, budget int64) error {
	for {
		if l.tooLarge(t.bytes) && !t.goesInOrder() {
			if err := t.recount(c); err != nil {
				return err
			}
		}
		rows, forShare, err := l.nextToGo(c, t, budget)
		if err != nil || len(rows) == 0 {
			return err
		}
		if err := l.drop(c, t, rows, forShare); err != nil {
			return err
		}
		for _, r := range rows {
			budget -= max(r.size.bytes, minRowBytes)
		}
		if budget <= 0 || !l.tooLarge(t.bytes) {
			return nil
		}
	}
}

// largestFirst returns the holders whose rows may go from the middle.
func (t *totals) largestFirst(measure func(size) int64) []holder {
	list := slices.DeleteFunc(slices.Clone(t.holders), func(h holder) bool { return h.size.bytes <= 0 || h.name == restoreHolder })
	slices.SortStableFunc(list, func(a, b holder) int { return cmp.Compare(measure(b.size), measure(a.size)) })
	return list
}

// oldestOf returns a holder's oldest rows before the number end. It returns at least one if
// there is any, and more until they add up to one step of a trim and to atLeast bytes.
func oldestOf(c *sqldb.Conn, h holder, end uint64, atLeast int64) ([]oldRow, error) {
	if h.name == markersHolder { // a marker hides its session until that is erased
		pending, err := c.Int("SELECT coalesce(min(number), ?) FROM deletions WHERE number > ?", end, h.dropped.Batch)
		if err != nil {
			return nil, err
		}
		end = min(end, uint64(pending))
	}
	const query = selectOldRows + "WHERE number >= ? AND number < ? AND " + holderColumn + " = ? ORDER BY number"
	left := max(atLeast, min(h.size.bytes/stepShare, stepBytes), 1)
	for run := int64(h.dropped.Batch) - runRows + 1; ; {
		err := c.Row("SELECT first FROM runs WHERE holder = ? AND first > ? ORDER BY first LIMIT 1", []any{h.name, run}, &run)
		if errors.Is(err, sql.ErrNoRows) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		args := []any{max(uint64(run), h.dropped.Batch+1), min(uint64(run)+runRows, end), h.name}
		rows, err := selectRows(c, query, args, func(r oldRow) (bool, error) {
			left -= r.size.bytes
			if left <= 0 { // finding one more row would read past those of all other holders
				return true, errEnough
			}
			return true, nil
		})
		if err != nil || len(rows) > 0 {
			return rows, err
		}
	}
}

// drop deletes the first rows of the log or, with forShare, of one holder.
func (l *Log) drop(c *sqldb.Conn, t *totals, rows []oldRow, forShare bool) error {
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
	_, name, _ := strings.Cut(rows[0].id, " ")
	if fleet, ok := strings.CutPrefix(name, fleetPrefix); ok && !slices.Contains(t.squeezed, fleet) {
		t.squeezed = append(t.squeezed, fleet)
	}
	err := c.Exec("DELETE FROM batches WHERE number BETWEEN ? AND ? AND "+holderColumn+" = ?", rows[0].number, last, name)
	if err == nil {
		err = c.Row("SELECT coalesce(min(number) - 1, ?) FROM batches", []any{last}, &t.trimmed)
	}
	if err != nil || t.holed || last <= t.trimmed {
		return err
	}
	t.holed = true
	// This is the first hole in the middle of the log. Version 1.0.0 would take it for
	// damage, so the same transaction raises the file's format version (R1816).
	return migrateTo(c, holesVersion)
}

// noteDrop records who loses a row. It unpacks a row of 1.0.0 to find that out.
func (t *totals) noteDrop(c *sqldb.Conn, r oldRow) error {
	_, name, _ := strings.Cut(r.id, " ")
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
