package historystore

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// This file brings the file to its latest format when a relay starts (R1816), so that no feature
// has to, and none depends on which was used first.

// raisePages is more than the tables and indexes of raise take.
const raisePages = 24

// raise adds all that a file lacks, within a transaction. Another relay may have been first.
// The checkpoint's table comes with the first save, because its absence says that there is none.
func raise(c *sqldb.Conn, t *totals) error {
	t.holed = true
	if err := schema.MigrateInside(c); err != nil {
		return err
	}
	_, hasQuestions, err := schema.Number(c, recordsToKey)
	if err == nil && !hasQuestions {
		err = errors.Join(c.Script(createQuestions), schema.SetNumber(c, recordsToKey, 0))
	}
	return errors.Join(err, c.Script(createTotals))
}

// isRaised reports whether raise would change nothing. The tables of questions imply the version.
func isRaised(c *sqldb.Conn) (bool, error) {
	n, err := c.Int("SELECT count(*) FROM sqlite_schema WHERE name IN ('runs', 'questions', 'usage_totals')")
	if err != nil || n < 3 {
		return false, err
	}
	t, err := loadTotals(c)
	return err == nil && t.holed, err
}

// create raises a file that is empty or lacks the shares, without which a relay cannot read it.
func create(c *sqldb.Conn) error {
	_, err := c.Transaction(func(c *sqldb.Conn) error {
		if err := schema.MigrateInside(c); err != nil {
			return err
		}
		const first = "INSERT OR IGNORE INTO totals (id, boot, trimmed, last, bytes) VALUES (1, ?, 0, 0, 0)"
		if err := errors.Join(c.Exec(first, rand.Text()), addShares(c)); err != nil {
			return err
		}
		t, err := loadTotals(c)
		if err != nil {
			return err
		}
		if err := raise(c, t); err != nil {
			return err
		}
		return t.save(c)
	})
	return err
}

// tryRaise drops no event to make room. If the volume is full or read-only, the relay starts
// all the same, and its first commit raises the file.
func (l *Log) tryRaise(ctx context.Context) {
	_ = l.asWriter(ctx, func() error {
		if l.isRaised {
			return nil
		}
		nothing := func(*sqldb.Conn, *totals) error { return nil }
		return l.transactAfter(nothing, nothing)
	})
}
