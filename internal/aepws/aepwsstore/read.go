package aepwsstore

import (
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const (
	columns         = "seq, stored_at, expires_at, mode, digest, tenant, source, event_id, type, text"
	selectPage      = "SELECT " + columns + " FROM events WHERE seq > ? ORDER BY seq LIMIT ?"
	selectEvicted   = "SELECT evicted FROM sums WHERE id = 1"
	deadHead        = "number, stored_at, tenant, event_id, original_id, original_seq, subscription"
	deadColumns     = deadHead + ", text"
	selectDeadHeads = "SELECT " + deadHead + ", NULL FROM dead_letters ORDER BY number DESC LIMIT ?"
	selectDead      = "SELECT " + deadColumns + " FROM dead_letters ORDER BY number DESC LIMIT ?"
	selectDeadAfter = "SELECT " + deadColumns + " FROM dead_letters WHERE number > ? ORDER BY number"
)

// maxDeadRead bounds the texts that DeadLetters returns.
const maxDeadRead = 16 << 20

// errEnough ends a statement before its last row.
var errEnough = errors.New("event log: enough")

// Page appends to dst the events numbered above after, in order and without
// gaps (AEPWSSTORE-5). It returns at most maxEvents events and maxBytes of
// text, but always the first event. A page that neither limit cuts short is the
// end of the log. If any of the events were evicted, it returns ErrEvicted; a
// reader that accepts a gap can resume after Evicted (B51, B60).
//
// Page blocks, and waits for a free read connection. The caller owns the
// events, which include expired ones (B61). On error dst is returned unchanged.
func (l *Log) Page(after int64, maxEvents int, maxBytes int64, dst []Stored) ([]Stored, error) {
	d := l.opened.Load()
	if d == nil || maxEvents <= 0 {
		return dst, nil
	}
	after = max(after, 0)
	var got []Stored
	err := d.Snapshot(func(c *sqldb.Conn) (err error) {
		if err = kept(c, after+1); err == nil {
			got, err = readPage(c, after, maxEvents, maxBytes, dst)
		}
		return err
	})
	if err != nil {
		l.stats.failure(err)
		return dst, fmt.Errorf("page after %d: %w", after, err)
	}
	return got, nil
}

// readPage is Page inside a transaction, without the check for evictions.
func readPage(c *sqldb.Conn, after int64, maxEvents int, maxBytes int64, dst []Stored) ([]Stored, error) {
	got, size := dst, int64(0)
	err := c.Rows(selectPage, []any{after, maxEvents}, func(r *sql.Rows) error {
		s, err := scan(r)
		if err != nil {
			return err
		}
		size += int64(len(s.Text))
		if size > maxBytes && len(got) > len(dst) {
			return errEnough
		}
		got = append(got, s)
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return got, err
}

// kept returns ErrEvicted if seq has been evicted.
func kept(c *sqldb.Conn, seq int64) error {
	evicted, err := c.Int(selectEvicted)
	if err == nil && seq > 0 && seq <= evicted {
		return fmt.Errorf("%w: %d is not above %d", ErrEvicted, seq, evicted)
	}
	return err
}

// scan reads the columns of one event. The row's bytes are copied.
func scan(r *sql.Rows) (s Stored, err error) {
	var at, mode int64
	var expires sql.NullInt64
	var digest, tenant, source, id, kind sql.RawBytes
	err = r.Scan(&s.Seq, &at, &expires, &mode, &digest, &tenant, &source, &id, &kind, &s.Text)
	if err != nil {
		return s, err
	}
	if len(digest) != len(s.Digest) || mode < 0 || mode > 255 {
		return s, fmt.Errorf("%w: event %d: digest of %d bytes, mode %d", ErrUnreadable, s.Seq, len(digest), mode)
	}
	s.StoredAt, s.Mode = time.UnixMilli(at).UTC(), uint8(mode)
	if expires.Valid {
		s.ExpiresAt = time.UnixMilli(expires.Int64).UTC()
	}
	copy(s.Digest[:], digest)
	s.Fleet, s.Tenant = splitTenantColumn(string(tenant))
	s.Source = string(source)
	s.ID = string(id)
	s.Type = string(kind)
	return s, nil
}

// DeadLetters returns the newest dead letters, newest first: at most limit, and
// no more than 16 MiB of text unless the first alone is longer. They are the
// caller's. It blocks as Page does.
func (l *Log) DeadLetters(limit int) ([]StoredDeadLetter, error) {
	return l.readDead(selectDead, limit)
}

// DeadLetterHeads is DeadLetters without the texts.
func (l *Log) DeadLetterHeads(limit int) ([]StoredDeadLetter, error) {
	return l.readDead(selectDeadHeads, limit)
}

func (l *Log) readDead(query string, limit int) ([]StoredDeadLetter, error) {
	d := l.opened.Load()
	if d == nil || limit <= 0 {
		return nil, nil
	}
	var got []StoredDeadLetter
	size := 0
	err := d.Snapshot(func(c *sqldb.Conn) error {
		err := c.Rows(query, []any{limit}, func(r *sql.Rows) error {
			s, err := scanDead(r)
			if err != nil {
				return err
			}
			size += len(s.Text)
			if size > maxDeadRead && len(got) > 0 {
				return errEnough
			}
			got = append(got, s)
			return nil
		})
		if errors.Is(err, errEnough) {
			return nil
		}
		return err
	})
	if err != nil {
		l.stats.failure(err)
		return nil, fmt.Errorf("dead letters: %w", err)
	}
	return got, nil
}

// scanDead reads the columns of one dead letter. The row's bytes are copied.
func scanDead(r *sql.Rows) (s StoredDeadLetter, err error) {
	var at int64
	err = r.Scan(&s.Number, &at, &s.Tenant, &s.ID, &s.Original, &s.OriginalSeq, &s.Subscription, &s.Text)
	s.Fleet, s.Tenant = splitTenantColumn(s.Tenant)
	s.StoredAt = time.UnixMilli(at).UTC()
	return s, err
}
