package historystore

import (
	"cmp"
	"database/sql"
	"errors"
	"slices"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// candidate is a holder as it would be without the rows that are chosen so far.
type candidate struct {
	holder
	next []oldRow // read, but not chosen yet
}

// fromLargest chooses the rows of a step, each the oldest of the holder that has most by then
// (R1811). So a step is fair wherever it ends.
func fromLargest(c *sqldb.Conn, t *totals, s *step) (chosen []oldRow, err error) {
	holders := t.largestFirst(func(s size) int64 { return s.bytes })
	level := levelAfter(holders, s.mostBytes())
	queue := make([]*candidate, len(holders))
	for i, h := range holders {
		queue[i] = &candidate{holder: h}
	}
	for len(queue) > 0 && s.isOpen() {
		h := queue[0]
		if len(h.next) == 0 {
			if h.next, err = t.oldestOf(c, h.holder, h.size.bytes-level, s.saved); err != nil {
				return nil, err
			}
		}
		if len(h.next) == 0 && h.name == markersHolder {
			queue = queue[1:]
			continue
		}
		if len(h.next) == 0 || !s.takeForSize(h.next[0]) {
			break
		}
		r := h.next[0]
		chosen = append(chosen, r)
		h.next = h.next[1:]
		h.size.remove(r.size)
		h.dropped.Batch = r.number
		queue = requeueFirst(queue)
	}
	return chosen, nil
}

// requeueFirst moves the first candidate, which has shrunk, to its place. An empty one leaves.
func requeueFirst(queue []*candidate) []*candidate {
	first, rest := queue[0], queue[1:]
	if first.size.bytes <= 0 {
		return rest
	}
	place, _ := slices.BinarySearchFunc(rest, first, func(a, b *candidate) int {
		return cmp.Or(cmp.Compare(b.size.bytes, a.size.bytes), cmp.Compare(a.name, b.name))
	})
	copy(queue, rest[:place])
	queue[place] = first
	return queue
}

// levelAfter returns the size to which the largest holders shrink if together they lose some
// bytes. It tells how many rows of each are worth reading at once.
func levelAfter(largestFirst []holder, bytes int64) (level int64) {
	kept := -bytes
	for i, h := range largestFirst {
		if i > 0 && h.size.bytes <= level {
			break
		}
		kept += h.size.bytes
		level = kept / int64(i+1)
	}
	return level
}

// largestFirst returns the holders whose rows may go from the middle.
func (t *totals) largestFirst(measure func(size) int64) []holder {
	list := slices.DeleteFunc(slices.Clone(t.holders), func(h holder) bool { return h.size.bytes <= 0 || h.name == restoreHolder })
	slices.SortStableFunc(list, func(a, b holder) int { return cmp.Compare(measure(b.size), measure(a.size)) })
	return list
}

// oldestOf returns a holder's oldest rows that are not spared. It returns at least one if there is
// any, and more until they add up to atLeast bytes, pass the number upTo, or the known tags end.
// A large row ends them too: a step takes it only if it is due, so what follows is often read in vain.
func (t *totals) oldestOf(c *sqldb.Conn, h holder, atLeast int64, upTo uint64) ([]oldRow, error) {
	end := min(t.spared, t.last+1)
	if h.name == markersHolder { // a marker hides its session until that is erased
		pending, err := c.Int("SELECT coalesce(min(number), ?) FROM deletions WHERE number > ?", end, h.dropped.Batch)
		if err != nil {
			return nil, err
		}
		end = min(end, uint64(pending))
	}
	isEnough := func(r oldRow) bool {
		atLeast -= r.size.bytes
		return atLeast <= 0 || r.number > upTo || r.size.packed >= sqldb.PageBytes
	}
	from := h.dropped.Batch + 1
	if number, ok := t.tags.knownFirst(h.name, from, end); ok { // saves asking for the run
		rows, err := t.rowsOf(c, h.name, number, min(number+runRows, end), isEnough)
		if err != nil || len(rows) > 0 {
			return rows, err
		}
	}
	for run := int64(from) - runRows; ; {
		err := c.Row(selectNextRun, []any{h.name, run}, &run)
		if errors.Is(err, sql.ErrNoRows) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		rows, err := t.rowsOf(c, h.name, max(uint64(run), from), min(uint64(run)+runRows, end), isEnough)
		if err != nil || len(rows) > 0 {
			return rows, err
		}
	}
}

// rowsOf is oldestOf for the numbers in [from, end).
func (t *totals) rowsOf(c *sqldb.Conn, holder string, from, end uint64, isEnough func(oldRow) bool) (rows []oldRow, err error) {
	const (
		one     = selectOldRows + "WHERE number = ? AND " + holderColumn + " = ?"
		several = selectOldRows + "WHERE number IN " + listedNumbers + " AND " + holderColumn + " = ? ORDER BY number"
	)
	var enough bool
	take := func(r oldRow) (bool, error) {
		enough = isEnough(r)
		if enough {
			return true, errEnough
		}
		return true, nil
	}
	for from < end && len(rows) == 0 && err == nil {
		var numbers []uint64
		numbers, from, err = t.tags.find(c, holder, from, end)
		if len(numbers) > 0 { // a list costs SQLite a temporary table, and the first row is often enough
			rows, err = selectRows(c, one, []any{numbers[0], holder}, take)
		}
		if len(numbers) > 1 && !enough && err == nil {
			var more []oldRow
			more, err = selectRows(c, several, []any{listOf(numbers[1:]), holder}, take)
			rows = append(rows, more...)
		}
	}
	return rows, err
}
