package devicestore

import (
	"database/sql"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Retry is a page with missing events, and its back-off (D40).
type Retry struct {
	Relay, Generation int64
	Span
	Tries int
	At    time.Time // of the next attempt; zero is at once
}

// ofRetry selects the entries of a Retry, given Retry.args.
const ofRetry = " WHERE relay = ? AND generation = ? AND page_after = ? AND page_next = ? AND page_count = ? AND +accepted = 0"

func (r Retry) args(first ...any) []any {
	return append(first, r.Relay, r.Generation, r.After, r.Next, r.Count)
}

// Retries returns the retries of a relay and those of no relay, earliest first.
func (s *Store) Retries(id int64) ([]Retry, error) {
	return sqldb.List(s.db.Read, `SELECT relay, generation, page_after, page_next, page_count, max(tries), min(retry_at)
			FROM damaged WHERE accepted = 0 AND +relay IN (0, ?) GROUP BY 1, 2, 3, 4, 5 ORDER BY 7, min(rowid)`,
		[]any{id}, func(r *sql.Rows, v *Retry) error {
			var at int64
			err := r.Scan(&v.Relay, &v.Generation, &v.After, &v.Next, &v.Count, &v.Tries, &at)
			v.At = fromMillis(at)
			return err
		})
}

// BeginRetry stores r's back-off. If r holds withheld events, they are queued for
// one more push, and queued is their number.
func (s *Store) BeginRetry(r Retry) (queued int64, err error) {
	err = s.write(func(t *tx) error {
		err := t.Exec("UPDATE damaged SET tries = ?, retry_at = ?"+ofRetry, r.args(r.Tries, toMillis(r.At))...)
		if err != nil || r.Relay == 0 {
			return err
		}
		l, err := t.relayByID(r.Relay)
		if err != nil || l.generation != r.Generation {
			return err
		}
		queued, err = t.Change(`INSERT OR IGNORE INTO owed (relay, hlc, change, seed, ack, tries)
			SELECT relay, event, change, NOT EXISTS (SELECT 1 FROM outbox WHERE hlc = event), 0, ? FROM damaged`+
			ofRetry+" AND reason = 'withheld' AND "+isCurrent, r.args(MaxTries)...)
		l.unsent += queued
		return err
	})
	return queued, err
}

// EndRetry replaces r's entries with the damage found in read, the span that
// the relay returned this time. If that differs from r's span, an identifiable
// event that did not come stays missing until ResolveDamaged clears it.
//
// An Unlisted entry moves on to read.Next, and is removed if that is "". more
// reports that it moved on.
func (s *Store) EndRetry(r Retry, read Span, found []Damage) (more bool, err error) {
	err = s.write(func(t *tx) error {
		l, err := t.relayByID(r.Relay)
		if err != nil || l.generation != r.Generation {
			return err
		}
		var open, first int64
		err = t.Row("SELECT count(*), coalesce(min(first_at), 0) FROM damaged"+ofRetry, r.args(), &open, &first)
		if err != nil || open == 0 {
			return err // another process resolved or accepted them
		}
		if err := t.clearRetry(r, read, found); err != nil {
			return err
		}
		full, err := t.noteDamage(r, t.lastChange, fromMillis(first), found...)
		if err != nil || full || r.Count != ToEnd || read.Next == "" {
			return err
		}
		more = true
		return t.noteUnlisted(r, read.Next, fromMillis(first))
	})
	return more, err
}

// clearRetry deletes the entries that a retry accounts for, and marks the rest
// as absent.
func (t *tx) clearRetry(r Retry, read Span, found []Damage) error {
	const remove = "DELETE FROM damaged" + ofRetry
	if read == r.Span || r.Count == ToEnd {
		return t.Exec(remove, r.args()...)
	}
	for _, d := range found {
		if err := t.Exec(remove+" AND key = ?", append(r.args(), d.Key)...); err != nil {
			return err
		}
	}
	if read.Count > 0 {
		if err := t.Exec(remove+" AND (stream = '' OR reason = 'other_owner')", r.args()...); err != nil {
			return err
		}
	}
	return t.Exec("UPDATE damaged SET outcome = 'absent'"+ofRetry, r.args()...)
}
