package devicestore

import (
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Forget resets the relay's cursor, account and acknowledgements in one transaction
// (D35). Every row, tombstone and blob is then queued for the relay, in addition to
// its events in the outbox. If its generation has already changed, Forget does
// nothing and reports false.
func (s *Store) Forget(id, generation int64, now time.Time) (forgotten bool, err error) {
	err = s.write(func(t *tx) error {
		l, err := t.relayByID(id)
		if err != nil || l.generation != generation {
			return err
		}
		if err := t.forget(l); err != nil {
			return err
		}
		forgotten = true
		return t.Exec("UPDATE relays SET account = '', reseeds = reseeds + 1, reseeded_at = ? WHERE id = ?",
			toMillis(now), id)
	})
	return forgotten && err == nil, err
}

// forget starts a new generation for the relay. Acknowledgement numbers keep
// increasing across generations.
func (t *tx) forget(l *relayState) error {
	if err := t.Exec("DELETE FROM owed WHERE relay = ? AND seed = 1", l.id); err != nil {
		return err
	}
	left, err := t.Change("UPDATE owed SET ack = 0, tries = 0 WHERE relay = ?", l.id)
	if err != nil {
		return err
	}
	l.generation++
	l.cursor = ""
	l.acked = false
	l.unsent = left
	l.unseen = 0
	if err := t.seedRelay(l); err != nil {
		return err
	}
	l.reseeding = l.unsent > 0
	return nil
}

// Rekey switches the device to a new owner in one transaction (D39). It forgets
// every relay, queues the old owner for closing at each, and clears the old owner's
// outbox, seen set and compaction queue. Rows, clock and deferred events remain,
// and the latter are queued for every relay under the new owner (D25). Errors:
// ErrOwnerChanged if the owner is not from, ErrTooMany if a relay has MaxOldOwners
// still to close, ErrInvalid.
func (s *Store) Rekey(from, to string) error {
	if !ownerForm().MatchString(to) || from == to {
		return fmt.Errorf("%w: owner of %d bytes, or the same", ErrInvalid, len(to))
	}
	return s.write(func(t *tx) error {
		if t.owner != from {
			return ErrOwnerChanged
		}
		for _, table := range []string{"owed", "outbox", "seen", "purges", "scrubs", "garbage"} {
			if err := t.Exec("DELETE FROM " + table); err != nil {
				return err
			}
		}
		t.outbox = 0
		t.unsealed = 0
		t.seen = 0
		t.due = 0
		t.owner = to
		if err := errors.Join(t.acceptDamaged(), t.dropDeferred(earlyManifest)); err != nil {
			return err
		}
		for i := range t.relays {
			if err := t.rekey(&t.relays[i], from); err != nil {
				return err
			}
		}
		return nil
	})
}

func (t *tx) rekey(l *relayState, from string) error {
	n, err := t.Int("SELECT count(*) FROM old_owners WHERE relay = ?", l.id)
	if err != nil {
		return err
	}
	if n >= MaxOldOwners {
		return fmt.Errorf("%w: %d owners that relay %d has to close", ErrTooMany, n, l.id)
	}
	if err := t.Exec("INSERT OR IGNORE INTO old_owners (relay, owner) VALUES (?, ?)", l.id, from); err != nil {
		return err
	}
	if err := t.retirePhrase(l.id); err != nil {
		return err
	}
	if err := t.Exec(`UPDATE relays SET account = '', closed = 0, used_bytes = 0, quota_bytes = 0, synced_at = 0,
		push_until = 0, push_reason = '', push_fails = 0, pull_until = 0, pull_reason = '', pull_fails = 0
		WHERE id = ?`, l.id); err != nil {
		return err
	}
	return t.forget(l)
}

// texts reads one column of short texts.
func (s *Store) texts(query string, args ...any) ([]string, error) {
	return sqldb.List(s.db.Read, query, args, func(r *sql.Rows, v *string) error { return r.Scan(v) })
}

// OldOwners returns the owners that are to be closed at the relay (D39), at
// most MaxOldOwners.
func (s *Store) OldOwners(id int64) ([]string, error) {
	return s.texts("SELECT owner FROM old_owners WHERE relay = ? ORDER BY owner", id)
}

// OldClosed records that an old owner is closed at the relay.
func (s *Store) OldClosed(id int64, owner string) error {
	return s.write(func(t *tx) error {
		return t.Exec("DELETE FROM old_owners WHERE relay = ? AND owner = ?", id, owner)
	})
}
