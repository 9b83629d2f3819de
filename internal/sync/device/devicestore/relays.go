package devicestore

import (
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Backoff is the back-off of pushes to or pulls from a relay (D34). The zero value
// means no back-off.
type Backoff struct {
	Until  time.Time
	Reason string // at most 512 bytes
	Fails  int    // consecutive failures
}

// Relay is the stored state of one relay. Times have millisecond precision.
type Relay struct {
	ID         int64 // never reused, even after RemoveRelay
	URL        string
	Cursor     string // opaque; "" before the first page
	Generation int64  // rises when the relay is forgotten
	Account    string // createdAt of the account at the relay, "" unknown
	Acked      bool   // it acknowledged something since it was forgotten
	Push, Pull Backoff
	SyncedAt   time.Time
	ReseededAt time.Time
	Reseeds    int
	Reseeding  bool // forgotten, and still has events to push
	UsedBytes  int64
	QuotaBytes int64
	Closed     bool  // it answered 410
	Unsent     int64 // events to push
	Unseen     int64 // events acknowledged but not yet pulled (DEVICESTORE-5)
	Blobs      int64 // blobs to deliver
	Missing    int64 // missing events, including those of no relay (D41)
}

const (
	selectRelays = `SELECT id, url, cursor, generation, account, acked, owed, unseen, blobs, push_until, push_reason,
		push_fails, pull_until, pull_reason, pull_fails, synced_at, reseeded_at, reseeds, reseeding, used_bytes,
		quota_bytes, closed, (` + countMissing + ` AND +relay IN (0, relays.id)) FROM relays `
	// seedRows queues every row for a relay, using its outbox event if it has one.
	seedRows = `INSERT OR IGNORE INTO owed (relay, hlc, change, seed, ack, tries)
		SELECT ?, hlc, change, NOT EXISTS (SELECT 1 FROM outbox o WHERE o.hlc = rows.hlc), 0, 0 FROM rows`
	seedBlobs = `INSERT OR IGNORE INTO blobs (relay, blob)
		SELECT ?, id FROM rows WHERE tbl = '` + BlobTable + `' AND deleted = 0`
)

func scanRelay(r *sql.Rows) (Relay, error) {
	var v Relay
	var push, pull, synced, reseeded int64
	err := r.Scan(&v.ID, &v.URL, &v.Cursor, &v.Generation, &v.Account, &v.Acked, &v.Unsent, &v.Unseen, &v.Blobs,
		&push, &v.Push.Reason, &v.Push.Fails, &pull, &v.Pull.Reason, &v.Pull.Fails, &synced, &reseeded,
		&v.Reseeds, &v.Reseeding, &v.UsedBytes, &v.QuotaBytes, &v.Closed, &v.Missing)
	v.Push.Until, v.Pull.Until = fromMillis(push), fromMillis(pull)
	v.SyncedAt, v.ReseededAt = fromMillis(synced), fromMillis(reseeded)
	return v, err
}

func (s *Store) relays(query string, args ...any) ([]Relay, error) {
	return sqldb.List(s.db.Read, query, args, func(r *sql.Rows, v *Relay) (err error) {
		*v, err = scanRelay(r)
		return err
	})
}

// Relays returns all relays in the order in which they were added.
func (s *Store) Relays() ([]Relay, error) { return s.relays(selectRelays + "ORDER BY id") }

// Relay returns the relay with that id, or ErrNoRelay.
func (s *Store) Relay(id int64) (Relay, error) {
	list, err := s.relays(selectRelays+"WHERE id = ?", id)
	if err == nil && len(list) == 0 {
		err = fmt.Errorf("%w: %d", ErrNoRelay, id)
	}
	if err != nil {
		return Relay{}, err
	}
	return list[0], nil
}

func haveRelay(c *sqldb.Conn, id int64) error {
	n, err := c.Int("SELECT count(*) FROM relays WHERE id = ?", id)
	if err == nil && n == 0 {
		err = fmt.Errorf("%w: %d", ErrNoRelay, id)
	}
	return err
}

// AddRelay adds a relay, and queues for it every current row, tombstones too (D31),
// and every blob. Errors: ErrRelayExists, ErrTooMany beyond MaxRelays, ErrInvalid.
func (s *Store) AddRelay(url string) (Relay, error) {
	if err := checkURL(url); err != nil {
		return Relay{}, err
	}
	var id int64
	err := s.write(func(t *tx) error {
		n, err := t.Int("SELECT count(*) FROM relays WHERE url = ?", url)
		if err != nil {
			return err
		}
		if n > 0 {
			return fmt.Errorf("%w: %s", ErrRelayExists, MaskURL(url))
		}
		if len(t.relays) >= MaxRelays {
			return fmt.Errorf("%w: %d relays", ErrTooMany, MaxRelays)
		}
		if err := t.Row("INSERT INTO relays (url) VALUES (?) RETURNING id", []any{url}, &id); err != nil {
			return err
		}
		l := relayState{id: id, generation: 1}
		if err := t.seedRelay(&l); err != nil {
			return err
		}
		t.relays = append(t.relays, l)
		return nil
	})
	if err != nil {
		return Relay{}, err
	}
	return s.Relay(id)
}

// SetRelayURL changes a relay's address and keeps its state. Errors: ErrNoRelay,
// ErrInvalid.
func (s *Store) SetRelayURL(relay int64, url string) error {
	if err := checkURL(url); err != nil {
		return err
	}
	return s.set(relay, "url = ?", url)
}

func checkURL(url string) error {
	if url == "" || len(url) > maxURLBytes {
		return fmt.Errorf("%w: relay address of %d bytes", ErrInvalid, len(url))
	}
	return nil
}

// seedRelay queues all rows, deferred events and blobs for the relay.
func (t *tx) seedRelay(l *relayState) error {
	n, err := t.Change(seedRows, l.id)
	if err != nil {
		return err
	}
	l.unsent += n
	if t.deferred > 0 {
		if err := t.carryDeferred(l); err != nil {
			return err
		}
	}
	n, err = t.Change(seedBlobs, l.id)
	l.blobs += n
	return err
}

// RemoveRelay removes a relay with all that is kept for it; events that no
// other relay waits for leave the outbox. Events that it damaged stay missing.
// Errors: ErrNoRelay.
func (s *Store) RemoveRelay(url string) error {
	return s.write(func(t *tx) error {
		id, err := t.Int("SELECT id FROM relays WHERE url = ?", url)
		if errors.Is(err, sql.ErrNoRows) {
			return fmt.Errorf("%w: %s", ErrNoRelay, MaskURL(url))
		}
		if err != nil {
			return err
		}
		for _, table := range []string{"owed", "blobs", "purges", "scrubs", "garbage", "refusals", "old_owners"} {
			if err := t.Exec("DELETE FROM "+table+" WHERE relay = ?", id); err != nil {
				return err
			}
		}
		if err := errors.Join(t.orphanDamaged(id), t.dropPhrases(id)); err != nil {
			return err
		}
		if err := t.Exec("DELETE FROM relays WHERE id = ?", id); err != nil {
			return err
		}
		t.relays = nil // the remaining relays are unchanged
		return t.pruneOutbox()
	})
}

// pruneOutbox deletes outbox events that are queued for no relay, and recounts.
func (t *tx) pruneOutbox() error {
	if err := t.Exec(`DELETE FROM outbox WHERE NOT EXISTS (
		SELECT 1 FROM relays r CROSS JOIN owed o ON o.relay = r.id AND o.hlc = outbox.hlc)`); err != nil {
		return err
	}
	for query, count := range map[string]*int64{
		"SELECT count(*) FROM outbox":                        &t.outbox,
		"SELECT count(*) FROM outbox WHERE envelope IS NULL": &t.unsealed,
		"SELECT count(*) FROM purges":                        &t.due,
	} {
		n, err := t.Int(query)
		if err != nil {
			return err
		}
		*count = n
	}
	return nil
}

// set changes columns of one relay, or fails with ErrNoRelay.
func (s *Store) set(id int64, columns string, args ...any) error {
	return s.write(func(t *tx) error {
		if _, err := t.relayByID(id); err != nil {
			return err
		}
		return t.Exec("UPDATE relays SET "+columns+" WHERE id = ?", append(args, id)...)
	})
}

// SetBackoff stores the back-off of pushes or of pulls (D34). Errors: ErrNoRelay,
// ErrInvalid.
func (s *Store) SetBackoff(id int64, push bool, l Backoff) error {
	if len(l.Reason) > maxReasonBytes || l.Fails < 0 {
		return fmt.Errorf("%w: lane with a reason of %d bytes, %d fails", ErrInvalid, len(l.Reason), l.Fails)
	}
	columns := "pull_until = ?, pull_reason = ?, pull_fails = ?"
	if push {
		columns = "push_until = ?, push_reason = ?, push_fails = ?"
	}
	return s.set(id, columns, toMillis(l.Until), l.Reason, l.Fails)
}

// setIfOwner is like set, but fails with ErrOwnerChanged if the device no
// longer has that owner: a response in flight during a re-key says nothing
// about the new one.
func (s *Store) setIfOwner(id int64, owner, columns string, args ...any) error {
	return s.write(func(t *tx) error {
		if _, err := t.relayByID(id); err != nil {
			return err
		}
		if t.owner != owner {
			return ErrOwnerChanged
		}
		return t.Exec("UPDATE relays SET "+columns+" WHERE id = ?", append(args, id)...)
	})
}

// SetAccount stores what the relay says of an owner's account: when it was made,
// and bytes used and allowed. Errors: ErrInvalid, ErrNoRelay, ErrOwnerChanged.
func (s *Store) SetAccount(id int64, owner, created string, used, quota int64) error {
	if len(created) > maxReasonBytes || used < 0 || quota < 0 {
		return fmt.Errorf("%w: account of %d bytes, %d of %d used", ErrInvalid, len(created), used, quota)
	}
	return s.setIfOwner(id, owner, "account = ?, used_bytes = ?, quota_bytes = ?", created, used, quota)
}

// SetClosed stores whether the relay says that an owner is closed. Errors:
// ErrNoRelay, ErrOwnerChanged.
func (s *Store) SetClosed(id int64, owner string, closed bool) error {
	return s.setIfOwner(id, owner, "closed = ?", closed)
}

// SetSynced stores the time of the last complete sync with the relay.
func (s *Store) SetSynced(id int64, at time.Time) error {
	return s.set(id, "synced_at = ?", toMillis(at))
}
