package historystore

import (
	"context"
	"database/sql"
	"errors"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Erase implements history.Records. The marker's commit has hidden the fleet's records, so this
// finds only those of requests that were under way then.
func (r *records) Erase(ctx context.Context, fleet string, era int64) error {
	const (
		isDue = "SELECT count(*) FROM question_holders WHERE fleet = ? AND NOT erased AND era < ?"
		raise = "UPDATE question_holders SET era = ? WHERE fleet = ? AND NOT erased AND era < ?1 AND " +
			"NOT EXISTS (SELECT 1 FROM questions WHERE holder = number AND questions.era < ?1)"
	)
	var due int64
	err := r.log.db.Read(func(c *sqldb.Conn) (err error) {
		due, err = c.Int(isDue, fleet, era)
		return err
	})
	if due == 0 {
		return unlessMissingTable(err)
	}
	var revisions []uint64
	var removeErr error
	err = r.List(ctx, history.RecordQuery{Fleet: fleet}, func(s history.Stored) bool {
		if s.Era < era {
			revisions = append(revisions, s.Revision)
		}
		if len(revisions) == pageRecords {
			removeErr = r.remove(ctx, revisions)
			revisions = nil
		}
		return removeErr == nil
	})
	if err := errors.Join(err, removeErr, r.remove(ctx, revisions)); err != nil {
		return err
	}
	return r.log.write(ctx, func(c *sqldb.Conn, _ *totals) error { return c.Exec(raise, era, fleet) })
}

// remove deletes versions of records, and asks for a scrub.
func (r *records) remove(ctx context.Context, revisions []uint64) error {
	if len(revisions) == 0 {
		return nil
	}
	return r.log.write(ctx, func(c *sqldb.Conn, _ *totals) error {
		latest, _, err := schema.Number(c, recordsToKey)
		for _, revision := range revisions {
			err = errors.Join(err, c.Exec("DELETE FROM questions WHERE revision = ?", revision))
		}
		return errors.Join(err, schema.SetNumber(c, recordsToKey, latest+1), schema.SetNumber(c, scrubToKey, latest+1))
	})
}

// mayHaveExpired costs no read.
func (r *records) mayHaveExpired() bool {
	return r.nextUntil != 0 && r.nextUntil < r.log.cfg.Now().UnixMilli()
}

// upkeep is the records' part of a round.
func (r *records) upkeep(ctx context.Context) error {
	r.look()
	if r.seen.Load() == 0 {
		return nil
	}
	return errors.Join(r.expire(ctx), r.scrub(ctx))
}

// expire removes the records whose time has passed, in short transactions.
func (r *records) expire(ctx context.Context) error {
	const remove = "DELETE FROM questions WHERE revision IN (SELECT revision FROM questions WHERE until < ? LIMIT ?)"
	l := r.log
	for {
		err := l.db.Read(func(c *sqldb.Conn) (err error) {
			r.nextUntil, err = c.Int("SELECT until FROM questions ORDER BY until LIMIT 1")
			return err
		})
		if errors.Is(err, sql.ErrNoRows) {
			return nil
		}
		if err != nil || !r.mayHaveExpired() {
			return err
		}
		err = l.write(ctx, func(c *sqldb.Conn, _ *totals) error {
			if l.trimmedAt.IsZero() {
				l.trimmedAt = l.cfg.Now()
			}
			return c.Exec(remove, l.cfg.Now().UnixMilli(), pageRecords)
		})
		if err != nil {
			return err
		}
	}
}

// scrub clears the file and the WAL of replaced versions, if a write has asked for that (R5003).
func (r *records) scrub(ctx context.Context) error {
	l := r.log
	wanted, wantedErr := r.number(scrubToKey)
	done, doneErr := r.number(scrubbedToKey)
	if err := errors.Join(wantedErr, doneErr); err != nil || wanted <= done {
		return err
	}
	// While sessions are being deleted, the eraser's passes do the same. One follows the last of them.
	var deletions int64
	err := l.db.Read(func(c *sqldb.Conn) (err error) {
		deletions, err = c.Int("SELECT count(*) FROM deletions")
		return err
	})
	if err != nil || deletions > 0 {
		return err
	}
	if err := l.scrub(ctx); err != nil {
		return err
	}
	if err := l.asWriter(ctx, l.db.TruncateWAL); err != nil {
		return err
	}
	return l.write(ctx, func(c *sqldb.Conn, _ *totals) error { return schema.SetNumber(c, scrubbedToKey, wanted) })
}
