package devicestore

import (
	"database/sql"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// damagedTables is the part of format version 2 for damaged events (D40).
//
// An entry with a generation other than its relay's cannot be requested again.
// Relay 0 is a removed or unknown relay. change is the last change when the
// entry was made; for a withheld event it is the change of its row.
//
// Version 1 only counted skipped events, so a relay with such counts is read
// once more from the start.
const damagedTables = `
CREATE TABLE damaged (
	relay INTEGER NOT NULL,
	generation INTEGER NOT NULL,
	page_after TEXT NOT NULL DEFAULT '',
	page_next TEXT NOT NULL DEFAULT '',
	page_count INTEGER NOT NULL DEFAULT 0,
	key TEXT NOT NULL,
	reason TEXT NOT NULL,
	event TEXT NOT NULL DEFAULT '',
	stream TEXT NOT NULL DEFAULT '',
	change INTEGER NOT NULL DEFAULT 0,
	outcome TEXT NOT NULL DEFAULT '', -- of the last retry: 'damaged' or 'absent'
	refetched INTEGER NOT NULL DEFAULT 0, -- a retry brought a new event with this id
	first_at INTEGER NOT NULL,
	tries INTEGER NOT NULL DEFAULT 0,
	retry_at INTEGER NOT NULL DEFAULT 0,
	accepted INTEGER NOT NULL DEFAULT 0,
	UNIQUE (relay, generation, page_after, page_next, page_count, key)
);
CREATE INDEX damaged_key ON damaged (accepted, key);
CREATE INDEX damaged_event ON damaged (event);
INSERT INTO damaged (relay, generation, page_count, key, reason, first_at)
	SELECT r.id, r.generation, -1, 'unlisted', 'unlisted', min(f.last_at)
	FROM relays r JOIN refusals f ON f.relay = r.id
	WHERE f.reason IN ('bad_envelope', 'bad_payload', 'bad_tag', 'other_owner') GROUP BY r.id;
`

const (
	// MaxDamaged bounds the entries of missing events.
	MaxDamaged = 1000
	// maxAccepted bounds the entries of accepted events; the oldest are dropped.
	maxAccepted = 10_000
	// Unlisted is the reason of an entry that stands for any number of missing
	// events. It is resolved by reading the relay again from the start.
	Unlisted = "unlisted"
	// ToEnd is the Span.Count of an Unlisted entry.
	ToEnd = -1
)

// Span locates a page at a relay: the cursors before and after it, and its
// number of events. The zero Span is for entries that have no page.
type Span struct {
	After, Next string
	Count       int
}

// Damage is an envelope that could not be opened. Event and Stream are what it
// claims; Stream is "" unless both are usable. Key recognises it when it
// arrives again.
type Damage struct {
	Span
	Refusal
	Key, Stream string
}

// Damaged is an event that is missing, or whose loss the user accepted.
type Damaged struct {
	Refusal
	Relay    string // URL; "" if removed or unknown
	FirstAt  time.Time
	Tries    int
	Gone     bool // the relay no longer has it
	Accepted bool
}

// Damaged lists missing and accepted events, oldest first.
func (s *Store) Damaged() ([]Damaged, error) {
	return sqldb.List(s.db.Read, `SELECT coalesce(r.url, ''), reason, event, min(first_at), tries,
			outcome = 'absent' OR d.generation IS NOT r.generation, accepted
			FROM damaged d LEFT JOIN relays r ON r.id = d.relay
			GROUP BY relay, key, accepted ORDER BY 4, event, relay`, nil, func(r *sql.Rows, v *Damaged) error {
		var at int64
		err := r.Scan(&v.Relay, &v.Reason, &v.Event, &at, &v.Tries, &v.Gone, &v.Accepted)
		v.FirstAt = fromMillis(at)
		return err
	})
}

const countMissing = "SELECT count(DISTINCT key) FROM damaged WHERE accepted = 0"

// Missing counts the missing events of all relays. An Unlisted entry counts as
// one.
func (s *Store) Missing() (n int64, err error) {
	err = s.db.Read(func(c *sqldb.Conn) error { return c.Row(countMissing, nil, &n) })
	return n, err
}

// AcceptDamaged gives up on all missing events and returns their number (D41).
func (s *Store) AcceptDamaged() (n int64, err error) {
	err = s.write(func(t *tx) error {
		if n, err = t.Int(countMissing); err != nil {
			return err
		}
		return t.acceptDamaged()
	})
	return n, err
}

func (t *tx) acceptDamaged() error {
	if err := t.Exec("UPDATE damaged SET accepted = 1"); err != nil {
		return err
	}
	return t.Exec(`DELETE FROM damaged WHERE rowid IN (
		SELECT rowid FROM damaged ORDER BY reason = 'unlisted', rowid DESC LIMIT -1 OFFSET ?)`, maxAccepted)
}

// noteDamage records missing events, except accepted ones. r gives their relay
// and back-off. full reports that some did not fit and are Unlisted.
func (t *tx) noteDamage(r Retry, change int64, now time.Time, list ...Damage) (full bool, err error) {
	if len(list) == 0 {
		return false, nil
	}
	listed, err := t.Int("SELECT count(*) FROM damaged WHERE accepted = 0")
	if err != nil {
		return false, err
	}
	for _, d := range list {
		if listed >= MaxDamaged {
			return true, t.noteUnlisted(r, "", now)
		}
		n, err := t.Change(`INSERT INTO damaged (relay, generation, page_after, page_next, page_count,
			key, reason, event, stream, change, first_at, tries, retry_at, outcome)
			SELECT ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, iif(?, 'damaged', '')
			WHERE NOT EXISTS (SELECT 1 FROM damaged WHERE accepted = 1 AND key = ?) ON CONFLICT DO NOTHING`,
			r.Relay, r.Generation, d.After, d.Next, d.Count, d.Key, d.Reason,
			termsafe.Printable(d.Event, maxEventBytes), termsafe.Printable(d.Stream, maxEventBytes),
			change, toMillis(now), r.Tries, toMillis(r.At), r.Tries > 0, d.Key)
		if err != nil {
			return false, err
		}
		listed += n
	}
	return false, nil
}

// noteUnlisted records that any event of a relay after a cursor may be missing.
// A relay has one such entry at most.
func (t *tx) noteUnlisted(r Retry, after string, now time.Time) error {
	if err := t.Exec("DELETE FROM damaged WHERE relay = ? AND key = ?", r.Relay, Unlisted); err != nil {
		return err
	}
	return t.Exec(`INSERT INTO damaged (relay, generation, page_after, page_count, key, reason, first_at, tries, retry_at)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		r.Relay, r.Generation, after, ToEnd, Unlisted, Unlisted, toMillis(now), r.Tries, toMillis(r.At))
}

// dropUnreadable records a deferred event that turned out to be unreadable.
func (t *tx) dropUnreadable(hlc string, now time.Time) error {
	return t.giveUp(Retry{}, Refusal{Reason: "bad_payload", Event: hlc}, 0, now)
}

// giveUp counts and records a missing event that belongs to no page, once.
func (t *tx) giveUp(r Retry, f Refusal, change int64, now time.Time) error {
	known, err := t.Int("SELECT count(*) FROM damaged WHERE event = ? AND reason = ? AND +relay = ? AND generation = ?",
		f.Event, f.Reason, r.Relay, r.Generation)
	if err != nil || known > 0 {
		return err
	}
	if _, err := t.noteDamage(r, change, now, Damage{Refusal: f, Key: f.Event}); err != nil {
		return err
	}
	return t.refuse(r.Relay, now, []Refusal{f})
}

// orphanDamaged keeps the missing events of a relay that is being removed.
func (t *tx) orphanDamaged(relay int64) error {
	if err := t.Exec("DELETE FROM damaged WHERE relay = ? AND reason = 'withheld'", relay); err != nil {
		return err
	}
	return t.Exec("UPDATE OR REPLACE damaged SET relay = 0, generation = 0 WHERE relay = ?", relay)
}

// arrived handles an intact event while some are missing. The relay does not
// withhold it, and entries that claim its id are due for another check.
func (in *pageTx) arrived(id string) error {
	err := in.Exec("DELETE FROM damaged WHERE event = ? AND +relay = ? AND reason = 'withheld'", id, in.relay.id)
	if err != nil || in.had[id] {
		return err
	}
	if in.again {
		if err := in.Exec("UPDATE damaged SET refetched = 1 WHERE event = ?", id); err != nil {
			return err
		}
	}
	return in.Exec("UPDATE damaged SET retry_at = 0 WHERE event = ? AND (relay, generation) != (?, ?)",
		id, in.relay.id, in.relay.generation)
}
