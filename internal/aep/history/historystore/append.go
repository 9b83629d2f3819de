package historystore

import (
	"context"
	"database/sql"
	"errors"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// newRow is a batch that has no number yet.
type newRow struct {
	id      string
	parts   []byte
	bytes   int64
	deletes bool
}

func rowOf(id string, groups []history.Group) newRow {
	row := newRow{id: id}
	var parts [][]byte
	for _, g := range groups {
		if !g.Transient {
			parts = append(parts, g.Data)
			row.bytes += int64(g.UnpackedBytes)
			row.deletes = row.deletes || g.Deletes
		}
	}
	row.parts = encodeParts(parts)
	return row
}

// attempt says where the latest batch is if its commit succeeded. Only that batch
// is ever repeated, so ids need no index, which would cost each commit two pages.
type attempt struct {
	id     string
	number uint64
}

// Append implements history.Log.
func (l *Log) Append(ctx context.Context, id string, groups []history.Group) (number uint64, err error) {
	row := rowOf(id, groups)
	err = l.asWriter(ctx, func() error {
		latest := &appended{superseded: make(chan struct{})}
		err := l.writeLocked(len(row.parts), func(c *sqldb.Conn, t *totals) error {
			if id == l.attempt.id {
				err := c.Row("SELECT number FROM batches WHERE number = ? AND id = ?", []any{l.attempt.number, id}, &number)
				if !errors.Is(err, sql.ErrNoRows) {
					return err
				}
			}
			number = t.last + 1
			l.attempt, latest.number = attempt{id, number}, number
			latest.parts, _ = decodeParts(row.parts)
			return l.insert(c, t, row)
		})
		if errors.Is(err, history.ErrRejected) {
			return err
		}
		l.failure.Store(&err)
		if err != nil {
			l.probeBytes = int64(len(row.parts))
			return err
		}
		close(l.latest.Swap(latest).superseded)
		return nil
	})
	if err != nil {
		return 0, err
	}
	if row.deletes {
		l.wakeEraser()
	}
	return number, nil
}

// insert trims first, so that the row reuses the freed pages and they are
// written once, not zeroed now and filled later.
func (l *Log) insert(c *sqldb.Conn, t *totals, row newRow) error {
	t.last++
	t.bytes += row.bytes
	if l.tooLarge(*t) {
		if err := l.trim(c, t, row.bytes+sliceBytes); err != nil {
			return err
		}
	}
	err := c.Exec("INSERT INTO batches VALUES (?, ?, ?, ?, ?)", t.last, row.id, row.bytes, l.cfg.Now().UnixMilli(), row.parts)
	if err == nil && row.deletes {
		err = c.Exec("INSERT INTO deletions VALUES (?)", t.last)
	}
	return err
}
